const { join } = require('node:path');
const { open } = require('tangolog');

test('a log with threads', async () => {
  const tango = await open({ directory: join(__dirname, 'store-leaks'), link: 'mailbox' });
  const pool = tango.pool({ module: join(__dirname, 'tasks.cjs'), maxThreads: 1 });
  expect(await pool.run('add', 2)).toBe(2);
  await tango.close();
});
