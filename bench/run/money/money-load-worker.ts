/** The entry point of a load thread of `tangolog run --workload money`. */
import { serveLoad } from '../serve-load.ts';
import { COUNTER_NAMES, MoneyLoad } from './money-load.ts';

void serveLoad(COUNTER_NAMES, MoneyLoad.start);
