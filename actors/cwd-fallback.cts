/**
 * Preloaded into a thread of the log when the working directory has been deleted. Node calls process.cwd()
 * while it starts a worker, and ends the worker if that throws. The log's threads use only absolute paths.
 */
process.cwd = (): string => __dirname;
