db.records.updateOne({ _id: 1 }, { $set: { isAdmin: true } }, { upsert: true });
print(`records: ${db.records.countDocuments({})}`);
