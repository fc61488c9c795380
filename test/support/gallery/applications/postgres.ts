import { type Application, numbersIn } from '../records.ts';

/** The migration makes the table from what the first start has imported. */
export const POSTGRES: Application = {
  name: 'postgres',
  images: ['postgres'],
  services: ['db', 'client'],
  imported: 40,
  driver(stack) {
    const sql = (query: string) => stack.exec('client', 'psql', '-Atc', query, 'connect_timeout=10');
    return {
      write: (number) => sql(`INSERT INTO records VALUES (${number})`),
      read: async () => ({ rows: numbersIn(await sql('SELECT number FROM records')) }),
    };
  },
};
