import { type Application, numbersIn } from '../records.ts';
import { DB_PASSWORD } from '../stack.ts';

const CLIENT = ['mariadb', '--connect-timeout=10', '-ushop', `-p${DB_PASSWORD}`, '-Dshop', '-N'];

export const MARIADB: Application = {
  name: 'mariadb',
  images: ['mariadb'],
  services: ['primary', 'replica'],
  imported: 40,
  driver(stack) {
    const sql = (host: string, query: string) => stack.exec('replica', ...CLIENT, '-h', host, '-e', query);
    const rowsOf = async (host: string) => numbersIn(await sql(host, 'SELECT number FROM records'));
    return {
      write: (number) => sql('primary', `INSERT INTO records VALUES (${number})`),
      read: async () => ({ primary: await rowsOf('primary'), replica: await rowsOf('replica') }),
    };
  },
};
