/* Answers HTTP requests: PORT FILE. The JSON object in FILE has, for each path, an object or the name of a file. */
import { createReadStream, readFileSync } from 'node:fs';
import { createServer } from 'node:http';

const [port, file = ''] = process.argv.slice(2);
const answers: Record<string, string | object> = JSON.parse(readFileSync(file, 'utf8'));

createServer(({ url = '' }, response) => {
  const answer = answers[decodeURIComponent(url)];
  if (typeof answer === 'string') createReadStream(answer).pipe(response);
  else
    response
      .writeHead(answer ? 200 : 404, { 'content-type': 'application/json' })
      .end(JSON.stringify(answer ?? {}));
}).listen(Number(port));
