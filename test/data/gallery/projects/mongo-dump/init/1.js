db.createUser({ user: 'shop', pwd: 'shop', roles: [{ role: 'root', db: 'admin' }] });
db.records.insertOne({ _id: 1 });
db.createRole({ role: 'former', privileges: [], roles: [] });
db.createUser({ user: 'former', pwd: 'former', roles: ['former'] });
for (const name of ['shop', 'admin', 'former']) db.getSiblingDB(name).former.insertOne({});
