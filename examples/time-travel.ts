/** Reads consistent snapshots of earlier states, lists the changes between them, and restores a value. */
import { open } from '../index.ts';

interface Item {
  readonly price: number;
  readonly stock: number;
}

async function main(): Promise<void> {
  await using tango = await open();
  const items = await tango.map<string, Item>('items');
  const orders = await tango.list<string>('orders');

  await items.set('apple', { price: 2, stock: 10 });
  await items.set('pear', { price: 3, stock: 5 });
  const opening = await tango.sync();

  for (const item of ['apple', 'apple', 'pear']) {
    await tango.transact(() => {
      const { price, stock } = items.get(item) as Item;
      items.setSync(item, { price, stock: stock - 1 });
      orders.pushSync(item);
    });
  }
  const evening = await tango.sync();
  await items.delete('pear');
  await orders.clear();
  console.log(`now: ${describe([...items])}, ${orders.length} orders`);

  // All objects of a snapshot show the same log position, so they are consistent with each other.
  const snapshot = await tango.at(evening);
  const itemsThen = await snapshot.map<string, Item>('items');
  console.log(
    `in the evening: ${describe([...itemsThen])}, ${(await snapshot.list('orders')).length} orders`,
  );
  const atOpening = await (await tango.at(opening)).map<string, Item>('items');
  console.log(`at opening: ${describe([...atOpening])}`);

  // List the changes in between. The changes of a transaction arrive together.
  for await (const { position, updates } of tango.changes({ from: opening, to: evening })) {
    console.log(
      `${position}: ${updates.map(({ object, keys }) => `${object} ${keys}`).join(' and ')}`,
    );
  }

  // Restore a map entry that was deleted by mistake.
  const pear = itemsThen.get('pear');
  if (pear !== undefined) await items.set('pear', pear);
  console.log(`restored: ${describe([...items])}`);
}

function describe(items: readonly (readonly [string, Item])[]): string {
  return items.map(([name, { stock }]) => `${name} ${stock}`).join(', ');
}

void main();
