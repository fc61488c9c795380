/* Sends HTTPS requests to 127.0.0.1 until its input ends, from the first answer on, and then prints how they went: PORT HOST. */
import { get } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';

const [port, host = ''] = process.argv.slice(2);
const CLIENTS = 4;
const PAUSE_MS = 40;
const failures: string[] = [];
let answered = 0;

function ask(): Promise<void> {
  return new Promise((resolve, reject) => {
    const opts = {
      host: '127.0.0.1',
      port,
      servername: host,
      headers: { host },
      rejectUnauthorized: false,
      agent: false,
    };
    get({ ...opts, signal: AbortSignal.timeout(20_000) }, (response) => {
      response
        .resume()
        .on('error', reject)
        .on('end', () => (response.statusCode === 200 ? resolve() : reject(`status ${response.statusCode}`)));
    }).on('error', reject);
  });
}

async function keepAsking(): Promise<void> {
  while (!process.stdin.readableEnded) {
    await ask().then(
      () => answered++,
      (error) => answered > 0 && failures.push(`${new Date().toISOString()} ${error}`),
    );
    await sleep(PAUSE_MS);
  }
}

process.stdin.resume();
await Promise.all(Array.from({ length: CLIENTS }, keepAsking));
console.log(JSON.stringify({ answered, failures }));
