import { useEffect, useState } from 'preact/hooks';
import type { StatusView } from '#proto/api/observing.ts';
import type { PlanView } from '#proto/api/plans.ts';
import { messageOf } from '#proto/base/errors.ts';
import { type NodeLoss, nodeLossOf } from '#proto/text/plans/node-loss.ts';
import { nextRoundMs, type Round, shapeOf } from '../model/overview/any-node.ts';
import { request } from './api.ts';
import { Cell, useCell } from './cell.ts';
import { login } from './user.ts';

interface Result extends Round {
  readonly losses?: readonly NodeLoss[];
  readonly error?: string;
}

interface AnyNode {
  readonly result: Result | undefined;
  /** The node whose failure is being forecast. */
  readonly current: string | undefined;
  readonly begin: () => void;
}

/** Outlives the overview, so that returning to it costs no forecast. */
const lastResult = new Cell<Result | undefined>(undefined);
login.subscribe(() => lastResult.set(undefined));

/** Returns what the failure of each node would cost. Leaving the page ends the forecasts. */
export function useAnyNode(status: StatusView): AnyNode {
  const result = useCell(lastResult);
  const [isRunning, setRunning] = useState(false);
  const [current, setCurrent] = useState<string>();
  const dueMs = isRunning ? undefined : nextRoundMs(status, result);
  useEffect(() => (dueMs === undefined ? undefined : whenShown(dueMs, () => setRunning(true))), [dueMs]);
  useEffect(() => {
    if (!isRunning) return undefined;
    const ended = new AbortController();
    void forecastAll(status, setCurrent, ended.signal).then((found) => {
      if (ended.signal.aborted) return;
      lastResult.set({ ...found, atMs: Date.now(), shape: shapeOf(status) });
      setRunning(false);
    });
    return () => ended.abort();
  }, [isRunning]);
  return { result, current: isRunning ? current : undefined, begin: () => setRunning(true) };
}

/** Calls `begin` at a time, or later when the tab is shown again. Returns the function that cancels this. */
function whenShown(atMs: number, begin: () => void): () => void {
  const maybeBegin = (): void => {
    if (document.hidden) document.addEventListener('visibilitychange', maybeBegin, { once: true });
    else begin();
  };
  const timer = setTimeout(maybeBegin, Math.max(0, atMs - Date.now()));
  return () => {
    clearTimeout(timer);
    document.removeEventListener('visibilitychange', maybeBegin);
  };
}

/** Asks for one forecast at a time, so that the plan of a deployment waits for at most one. */
async function forecastAll(
  { Nodes }: StatusView,
  onNode: (name: string) => void,
  signal: AbortSignal,
): Promise<Pick<Result, 'losses' | 'error'>> {
  const losses: NodeLoss[] = [];
  try {
    for (const { ID, Name } of Nodes.filter(({ State }) => State !== 'down')) {
      onNode(Name);
      const plan = await request('POST /shoal/plan', { body: { NodesDown: [ID] }, signal });
      losses.push(nodeLossOf(Name, plan as PlanView));
    }
    return { losses };
  } catch (error) {
    return { error: messageOf(error) };
  }
}
