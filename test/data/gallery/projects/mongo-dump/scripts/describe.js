const [admin, archive] = ['admin', 'archive'].map((name) => db.getSiblingDB(name));
printjson([
  db.records.distinct('_id').reduce((sum, number) => sum + number),
  db.getMongo().getDBNames(),
  [db, admin].map((each) => each.getCollectionNames()),
  admin.system.users.find({}, { roles: 1 }).sort({ _id: 1 }).toArray(),
  admin.system.roles.distinct('_id'),
  archive.notes.find().toArray(),
  archive.notes.getIndexes(),
  new Mongo('db').getDB('archive').auth('author', 'pen'),
]);
