/** The namespace adapter for tangolog. Each client has its own namespace, and two more are used for moves. */
import { attach, type TangoNamespace } from '../../index.ts';
import {
  childOf,
  DATA,
  initialPaths,
  type NodeAccess,
  type NodeCalls,
  nodeOf,
} from './node-calls.ts';
import type { TangoLocation } from './tango-access.ts';

export async function openTangoNodes(
  { handle, link }: TangoLocation,
  client: number,
): Promise<NodeAccess> {
  const tango = await attach(handle, { link });
  const names = [`of client ${client}`, 'left', 'right'];
  const [nodes, ...sides] = await Promise.all(names.map((one) => tango.namespace<Uint8Array>(one)));
  const moved = `/moved-${client}`;
  const reads = {
    get: (number) => nodes.get(nodeOf(number)),
    exists: (number) => nodes.exists(nodeOf(number)),
    children: () => nodes.children('/parent'),
  } satisfies NodeCalls;
  const setTwo = (number: number) => [
    { set: nodeOf(number), data: DATA },
    { set: nodeOf(number + 1), data: DATA },
  ];
  let events: ReturnType<TangoNamespace<Uint8Array>['watch']> | undefined;
  return {
    blocking: {
      ...reads,
      create: (number) => nodes.createSync(childOf('/created', number), DATA),
      set: (number) => nodes.setSync(nodeOf(number), DATA),
      multi: (number) => nodes.multiSync(setTwo(number)),
      move: (number) => sides[number % 2].moveSync(moved, sides[(number + 1) % 2]),
    },
    awaited: {
      ...reads,
      create: (number) => nodes.create(childOf('/created', number), DATA),
      set: (number) => nodes.set(nodeOf(number), DATA),
      multi: (number) => nodes.multi(setTwo(number)),
      move: (number) => sides[number % 2].move(moved, sides[(number + 1) % 2]),
    },
    async prepare() {
      for (const path of initialPaths()) await nodes.create(path, DATA);
      await sides[0].create(moved, DATA);
    },
    async watch(path) {
      events ??= nodes.watch(path);
      return { changed: events.next() };
    },
    async [Symbol.asyncDispose]() {
      await events?.return?.();
      await tango.close();
    },
  };
}
