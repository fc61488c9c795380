import { h } from 'preact';
import type { RestoreTestView } from '#proto/api/restore-tests.ts';
import { effortText, TEST_ACTIVITIES, UNCHECKED, UNCHECKED_REMEDY } from '#proto/text/restore-tests.ts';
import { useApi } from '../../client/use-api.ts';
import { Card, Facts } from '../../parts/card.ts';
import { type Content, html } from '../../parts/html.ts';
import { muted, withDetail } from '../../parts/list.ts';
import { loaded } from '../../parts/states.ts';
import { Time } from '../../parts/time.ts';

interface Props {
  readonly stack: string;
  readonly volume: string;
}

/** Shows when a test of its stack last restored a volume. */
export function RestoreTests(props: Props): Content {
  const result = useApi('GET /shoal/stacks/{name}/restore-test', { name: props.stack, on: ['restoreTest'] });
  return h(
    Card,
    { title: 'Restore tests' },
    loaded(result, (view) => h(Facts, { facts: factsOf(view, props) })),
  );
}

function factsOf(
  { Running, Last, LastSuccess, NextAt }: RestoreTestView,
  { stack, volume }: Props,
): Record<string, Content> {
  return {
    'Restore last worked': LastSuccess?.Volumes.includes(volume)
      ? withDetail(h(Time, { at: LastSuccess.EndedAt }), effortText(LastSuccess))
      : html`not proven: run <code>shoal backup test ${stack}</code>`,
    'Last test':
      Last?.Result === 'unchecked'
        ? withDetail(html`${UNCHECKED} (${h(Time, { at: Last.EndedAt })})`, UNCHECKED_REMEDY)
        : undefined,
    'Last test failed': Last?.Error && withDetail(h(Time, { at: Last.EndedAt }), Last.Error),
    'In progress': Running && TEST_ACTIVITIES[Running.Stage],
    'Next test': NextAt ? h(Time, { at: NextAt }) : muted('not scheduled'),
  };
}
