import scenarios from './scenarios.cjs';

scenarios(import.meta.jest, (name) => import(name));
