import test from 'ava';
import { POSTGRES } from '#test/support/gallery/applications/postgres.ts';
import { meetEvents } from '#test/support/gallery/events.ts';

test('PostgreSQL with an import and a migration keeps every row through all events', (t) =>
  meetEvents(t, POSTGRES));
