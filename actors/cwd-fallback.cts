/**
 * Preloaded into the log's threads if the working directory has been deleted. Node calls process.cwd()
 * while it starts a worker, and the worker exits if that throws. The log's threads use only absolute paths.
 */
process.cwd = (): string => __dirname;
