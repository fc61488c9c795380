import { infoNumber } from './command-socket.ts';
import { type Measurement, MIB, type WorkerLoad } from './plan/capacity.ts';
import { OPEN_TABLE, PUBLIC_FRONTENDS, STREAMS_TABLE, WAITING_SECOND } from './plan/config/names.ts';

type Ask = (command: string) => Promise<string>;

/** Lists the counters of all frontends as CSV (management guide, section 9.1). */
const SHOW_FRONTENDS = 'show stat -1 1 -1';
const [PXNAME, SCUR] = [0, 4];

/** A worker that has ended has no load. */
export async function readLoad(ask: Ask): Promise<WorkerLoad> {
  const [info, requests, streams, waiting] = await Promise.all([
    ask('show info'),
    countIn(OPEN_TABLE, ask),
    countIn(STREAMS_TABLE, ask),
    ask(`get var ${WAITING_SECOND}`),
  ]);
  return {
    connections: infoNumber(info, 'CurrConns') || 0,
    requests,
    streams,
    waitingSecond: Number(/value=<(\d+)>/.exec(waiting)?.[1] ?? 0),
    poolBytes: (infoNumber(info, 'PoolUsed_MB') || 0) * MIB,
    endedTls: infoNumber(info, 'CumSslConns') - infoNumber(info, 'CurrSslConns') || 0,
    version: /^Version: ([\d.]+)/m.exec(info)?.[1] ?? '',
  };
}

async function countIn(table: string, ask: Ask): Promise<number> {
  const entries = (await ask(`show table ${table}`)).matchAll(/conn_cur=(\d+)/g);
  return entries.reduce((sum, [, count]) => sum + Number(count), 0);
}

export async function readFrontends(ask: Ask): Promise<Measurement['frontends']> {
  const rows = (await ask(SHOW_FRONTENDS)).split('\n').map((line) => line.split(',', SCUR + 1));
  return rows
    .map((row) => ({ name: row[PXNAME] ?? '', open: Number(row[SCUR]) }))
    .filter(({ name }) => PUBLIC_FRONTENDS.includes(name));
}
