/** The ports on which databases and caches listen by default. */
export const DATABASE_PORTS: ReadonlySet<number> = new Set([
  1433, 1521, 2379, 3306, 5432, 5984, 6379, 6432, 7687, 8086, 8123, 9042, 9200, 11211, 26257, 27017, 28015,
]);
