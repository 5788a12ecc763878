/** Parses the command line of a built-in workload without running any trial. */
import type { Command } from 'commander';
import { workloadNamed } from '../../workloads/workloads.ts';
import { selectPoints, sweepCommand } from '../sweep-command.ts';

export async function select(name: string, ...args: string[]): ReturnType<typeof selectPoints> {
  const command = (await sweepCommand([name, ...args], () => {})) as Command;
  command
    .action(() => {})
    .exitOverride()
    .parse([name, ...args], { from: 'user' });
  return selectPoints(workloadNamed(name), command);
}
