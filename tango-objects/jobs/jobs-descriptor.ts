/** The descriptor of TangoJobs. Its elements are the jobs in all states. */
import { defineType } from '../base/type-descriptor.ts';
import { jobLines } from './job-lines.ts';
import { TangoJobs } from './tango-jobs.ts';

export const jobsDescriptor = defineType<TangoJobs>({
  type: TangoJobs,
  countElements: (jobs) => jobs.totals().size,
  lines: jobLines,
});
