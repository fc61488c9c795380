import { closeSync, openSync, readSync } from 'node:fs';

/* Recognises the files of databases. They are consistent only together, so they must not be updated one by one. */

/** A folder that has one of these belongs to a database as a whole. */
const MARKERS = new Set([
  ...['PG_VERSION', 'ibdata1', 'mysql.ibd', 'aria_log_control', 'master.mdf', 'WiredTiger'],
  // Elasticsearch, MinIO, Prometheus, InfluxDB, Kafka, RabbitMQ, Redis, RocksDB
  ...['node.lock', '.minio.sys', 'chunks_head', 'influxd.bolt', 'replication-offset-checkpoint', 'mnesia'],
  ...['appendonly.aof.manifest', 'IDENTITY'],
]);
const ALWAYS = /(\.rdb|\.aof|\.bolt|\.duckdb|\.mv\.db|\.(db|sqlite3?)-(wal|shm|journal)|\.sqlite3?)$/;
const SQLITE_HEADER = 'SQLite format 3\0';

export function isDatabaseFolder(names: readonly string[]): boolean {
  return names.some((name) => MARKERS.has(name));
}

/** `.db` is also the ending of text files, such as those of DNS zones. */
export function isDatabaseFile(path: Buffer): boolean {
  const name = path.toString('latin1');
  if (!name.endsWith('.db') || ALWAYS.test(name)) return ALWAYS.test(name);
  const [fd, header] = [openSync(path, 'r'), Buffer.alloc(SQLITE_HEADER.length)];
  try {
    return readSync(fd, header) === 0 || header.toString('latin1') === SQLITE_HEADER;
  } finally {
    closeSync(fd);
  }
}
