import type { ListedAlertView, ReceiverView, SilenceView } from '#proto/api/alerts.ts';
import { receiverScopeText } from '#proto/text/alerts.ts';
import type { ListForm } from '../list.ts';
import { humanAge, minuteOf } from '../output.ts';

export interface List<Item> extends ListForm<Item> {
  /** A hint below an empty table. */
  readonly whenEmpty?: string;
}

export const ALERT_LIST: List<ListedAlertView> = {
  headings: ['STATE', 'LEVEL', 'BEGAN', 'LASTED', 'SUMMARY'],
  key: ({ ID }) => ID,
  row: ({ Level, Summary, BeganAt, EndedAt, SilencedUntil }) => [
    EndedAt ? 'ended' : SilencedUntil ? 'silenced' : 'open',
    Level,
    minuteOf(BeganAt),
    humanAge(Date.parse(BeganAt), EndedAt ? Date.parse(EndedAt) : Date.now()),
    Summary,
  ],
  whenEmpty: 'Alerts begin only while the cluster has a receiver. "shoal status" shows what is wrong now.',
};

export const RECEIVER_LIST: List<ReceiverView> = {
  headings: ['NAME', 'FORMAT', 'GETS', 'ERROR'],
  key: ({ Name }) => Name,
  row: (receiver) => [receiver.Name, receiver.Format, receiverScopeText(receiver), receiver.Error ?? ''],
  whenEmpty: 'Add a receiver with "shoal alert add NAME URL".',
};

export const SILENCE_LIST: List<SilenceView> = {
  headings: ['ID', 'NAME', 'PROJECT', 'KIND', 'UNTIL', 'AUTHOR', 'COMMENT'],
  key: ({ ID }) => ID,
  row: ({ ID, Name = '*', Project = '*', Kind = '*', Until, Author, Comment }) => [
    ...[ID, Name, Project, Kind],
    ...[minuteOf(Until), Author, Comment],
  ],
};
