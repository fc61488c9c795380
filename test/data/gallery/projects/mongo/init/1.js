for (let number = 1; number <= 20; number++) db.records.insertOne({ number });
