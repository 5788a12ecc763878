/** A proxy that delays etcd's replies. It runs in a worker so that the test can block, and posts its port. */
import { type AddressInfo, connect, createServer } from 'node:net';
import { parentPort, workerData } from 'node:worker_threads';

const server = createServer({ noDelay: true }, (client) => {
  const etcd = connect({ port: workerData.port, host: '127.0.0.1', noDelay: true });
  etcd.on('error', () => client.destroy());
  client.on('error', () => etcd.destroy());
  client.pipe(etcd);
  etcd.on('data', (bytes) => setTimeout(() => client.write(bytes), workerData.delayMs));
});
server.listen(0, '127.0.0.1', () => {
  parentPort!.postMessage((server.address() as AddressInfo).port);
});
