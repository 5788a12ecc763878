import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { runExamples } from './run-examples.ts';

const examples = suite('runExamples');

const fence = (code: string): string => `\`\`\`js\n${code}\n\`\`\``;

examples('gives each example a new log, and reports each example that fails', async () => {
  const counts = fence("console.log(await (await tango.counter('c')).add()); // 1");
  const texts = {
    first: counts,
    unfenced: 'tango.stats()',
    throws: fence("throw new Error('broken');"),
    wrong: fence('console.log(1); // 2'),
    second: counts,
    exits: fence('process.exit();'),
  };
  const failures = await runExamples(
    Object.entries(texts).map(([label, text]) => ({ label, text })),
  );
  assert.equal(
    failures.map((failure) => failure.split('\n')[0]),
    [
      'unfenced: an example must contain exactly one js code fence',
      'throws: threw an error',
      'wrong: did not print 2',
      'exits: crashed or timed out; later examples did not run',
    ],
  );
});

examples.run();
