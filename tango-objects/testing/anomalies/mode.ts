/** The modes in which a scenario runs. */

/**
 * Whether x shares an object with the other keys. With partial hosts, a client opens only the objects that
 * it uses.
 */
export type Layout = 'one object' | 'two objects' | 'partial hosts';

/** A fault that occurs once per execution, between any two steps. */
export type Fault = 'none' | 'kill' | 'failover';

/**
 * The granularity of steps. A part is the code between two yields of the transaction function.
 *
 *   fine     begin, each part, each request to the log
 *   parts    begin, each part, token, write
 *   coarse   begin with the whole function, token, write
 *   brief    begin with the first part, each further part, commit
 *   whole    begin with the whole function, commit
 *
 * A fault may also occur between any two requests within a step.
 */
export type Grain = 'fine' | 'parts' | 'coarse' | 'brief' | 'whole';

export interface Mode {
  readonly layout: Layout;
  readonly fault: Fault;
  readonly grain: Grain;
}
