import { withoutMongoLog } from '../mongo-shell.ts';
import type { Application } from '../records.ts';

const AWAIT_PRIMARY = 'assert.soon(() => db.hello().isWritablePrimary, () => tojson(db.hello()), 30000);';
/** Without arguments, rs.initiate() stores the host name: the member must keep it, and the other one must resolve it. */
const INITIATE = `assert.commandWorked(rs.initiate()); ${AWAIT_PRIMARY}
  assert.soon(() => rs.add({ host: 'second', priority: 0, votes: 0 }).ok, 'second is added', 60000);`;
const READ = `${AWAIT_PRIMARY}
  const second = new Mongo('second');
  second.setSecondaryOk();
  const numbersOf = (member) => member.getDB('shop').records.find().toArray().map((each) => each.number);
  JSON.stringify({ first: numbersOf(db.getMongo()), second: numbersOf(second) });`;

export const MONGO: Application = {
  name: 'mongo',
  images: ['mongo'],
  services: ['first', 'second'],
  imported: 40,
  driver(stack) {
    const run = (script: string) => stack.exec('second', 'mongo', '--quiet', 'first/shop', '--eval', script);
    return {
      install: () => run(INITIATE),
      write: (number) =>
        run(`db.records.insertOne({ number: ${number} }, { writeConcern: { w: 2, j: true } })`),
      read: async () => JSON.parse(withoutMongoLog(await run(READ))),
    };
  },
};
