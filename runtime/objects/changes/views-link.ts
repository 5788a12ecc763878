import type { MailboxLink } from '../records/log.ts';

/** What views need from their thread's link. */
export type ViewsLink = Pick<
  MailboxLink,
  | 'client'
  | 'thread'
  | 'run'
  | 'runSync'
  | 'drive'
  | 'work'
  | 'takeKept'
  | 'awaitKept'
  | 'publishCounters'
  | 'restLater'
  | 'rested'
  | 'kept'
  | 'keptFor'
  | 'kick'
  | 'inTurns'
  | 'atTurnEnd'
>;
