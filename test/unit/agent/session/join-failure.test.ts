import test from 'ava';
import { joinFailure } from '#agent/session/join.ts';
import { messageOf, ShoalError } from '#proto/base/errors.ts';

const CALL = '/shoal.v1.Ca/GetRootCa at 10.0.0.1:2377: ';

test('join without a reachable manager: the error names the address and the cause', (t) => {
  const cases = [
    [
      'No connection established. Last error: Error: connect ECONNREFUSED 10.0.0.1:2377',
      'nothing listens there',
    ],
    ['Name resolution failed for target dns:m1:2377', 'the host name is not known'],
    [
      'SSL routines:tls_validate_record_header:wrong version number',
      'what listens there is no swarm manager',
    ],
    ['something new', 'something new'],
  ];
  for (const [reason, cause] of cases) {
    const message = messageOf(
      joinFailure('10.0.0.1:2377', new ShoalError('UNAVAILABLE', `${CALL}${reason}`)),
    );
    t.true(message.startsWith(`could not reach a manager at 10.0.0.1:2377: ${cause}. `), message);
  }
});

test("join refused by a manager: the error has the manager's message", (t) => {
  for (const error of [
    new ShoalError('FORBIDDEN', 'wrong token'),
    new ShoalError('UNAVAILABLE', 'no leader'),
  ])
    t.is(joinFailure('10.0.0.1:2377', error), error);
});
