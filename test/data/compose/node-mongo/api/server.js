console.log('todos');
