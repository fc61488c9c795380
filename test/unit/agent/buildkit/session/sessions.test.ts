import { duplexPair } from 'node:stream';
import test from 'ava';
import { CHECK_HEALTH } from '#agent/buildkit/session/session-methods.ts';
import { ClientSession } from '#agent/buildkit/session/sessions.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

test('a client that does not respond keeps its session for over a minute, and then loses it', async (t) => {
  const [socket, client] = duplexPair();
  client.resume().on('end', () => client.end());
  const clock = new VirtualClock();
  const session = new ClientSession({ 'x-docker-expose-session-grpc-method': CHECK_HEALTH.path }, { socket });
  const watching = session.watchHealth(clock);
  for (let seconds = 0; seconds < 70; seconds++) await clock.advance(1_000);
  t.false(session.closed.aborted);
  await clock.advance(10_000);
  await watching;
  t.true(session.closed.aborted);
});
