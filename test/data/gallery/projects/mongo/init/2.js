for (let number = 21; number <= 40; number++) db.records.insertOne({ number });
