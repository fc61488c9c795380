db.records.insertMany(Array.from({ length: 100 }, (_, index) => ({ _id: index + 1001 })));
