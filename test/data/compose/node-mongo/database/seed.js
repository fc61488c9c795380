db.todos.insertOne({ title: 'first' });
