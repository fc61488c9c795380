import { humanSize } from '#proto/base/bytes.ts';
import { withShortDigests } from '#proto/base/text.ts';
import { asNote, asWarning } from '#proto/text/deployment-problems.ts';
import { shortName } from '#proto/types/stacks.ts';
import { errorText } from '../../error-text.ts';
import { openBoard, type Row } from '../board.ts';
import { offer } from '../deploy-offer.ts';
import { planOf, requestOf } from '../deploy-request.ts';
import { type PromotedImage, type Promotion, type Run, type RunOutcome, refuse } from '../deploy-run.ts';
import { gitCommitOf } from '../git-commit.ts';
import { catchInterrupt } from '../interrupt.ts';
import { EXIT } from '../watch.ts';
import { copyImage } from './copy.ts';

const SHOW_EVERY_MS = 100;

/** Deploys the services of the run with the images of its source. Copies take the place of builds. */
export async function promote(run: Run, promotion: Promotion): Promise<RunOutcome> {
  const { loaded, opts, notices } = run;
  const names = new Set(loaded.stack.Services.map(({ Name }) => Name));
  const chosen = new Set([...names].map((name) => shortName(loaded.name, name)));
  const images = promotion.images.filter(({ service }) => names.has(service));
  const known = [...loaded.problems, ...promotion.problems.filter(({ Service = '' }) => chosen.has(Service))];
  notices.add(loaded.warnings);
  if (known.length > 0) return refuse(run, known);
  const GitCommit = await commitOf(run, promotion.shown, images);
  const { Unbuilt = [], GitCommit: _, ...rest } = await requestOf(run);
  const request = {
    ...rest,
    ImagesFrom: promotion.shown,
    ...(GitCommit && { GitCommit }),
    ...(run.baseline && { Baseline: run.baseline }),
  };
  notices.add(copyNotes(promotion, images));
  const plan = await planOf(run, { ...request, Unbuilt });
  if (Unbuilt.length === 0 || opts.dryRun || plan.Problems.length > 0) return offer(run, request, plan);
  return (await copyAll(run, promotion, images)) ?? offer(run, request, await planOf(run, request));
}

/** Returns the commit of the newest deployment that gives an image. Warns if not everything comes from that commit. */
async function commitOf(
  { loaded, notices }: Run,
  shown: string,
  images: readonly PromotedImage[],
): Promise<string | undefined> {
  const sources = images.flatMap(({ from }) => from ?? []);
  const newestFirst = sources.toSorted((a, b) => (b.Deployment ?? 0) - (a.Deployment ?? 0));
  const [commit, ...others] = new Set(newestFirst.map(({ GitCommit }) => GitCommit));
  const short = (text = 'none'): string => text.replace(/^([0-9a-f]{8})[0-9a-f]+/, '$1');
  const warn = (text: string): void => notices.add([asWarning(text)]);
  if (others.length > 0)
    warn(
      `the services of ${shown} come from several commits: the history gets ${short(commit)}, not ${others.map((each) => short(each)).join(', ')}`,
    );
  const own = await gitCommitOf(loaded.directory);
  if (commit !== undefined && own !== undefined && own !== commit)
    warn(
      `the images are of commit ${short(commit)}, but settings, configs and mounted files come from this checkout, which has ${short(own)}`,
    );
  return commit;
}

function copyNotes({ shown, unpulled }: Promotion, images: readonly PromotedImage[]) {
  return [...new Set(images.flatMap(({ copy }) => copy?.of ?? []))].map((image) =>
    asNote(
      withShortDigests(
        `${image} is copied from ${shown}, because it cannot be pulled: ${unpulled.get(image)}`,
      ),
    ),
  );
}

/** Returns the outcome if an image was not copied. */
async function copyAll(
  { out, errors, client: target, loaded }: Run,
  { shown, stack, client: source }: Promotion,
  images: readonly PromotedImage[],
): Promise<RunOutcome | undefined> {
  using interrupt = catchInterrupt();
  const { signal } = interrupt;
  out.print([`Copying the images of ${shown}`], 'bold');
  const rows: Row[] = [];
  let name = '';
  try {
    using board = openBoard(out);
    let shownAtMs = 0;
    const onStep = (detail: string): void => {
      if (performance.now() - shownAtMs < SHOW_EVERY_MS) return;
      shownAtMs = performance.now();
      board.show([...rows, { name, state: 'copying', detail, isBrief: true }]);
    };
    for (const users of Map.groupBy(images, ({ copy }) => copy?.tag).values()) {
      const { copy } = users[0] ?? {};
      if (copy === undefined) continue;
      name = [...new Set(users.map(({ service }) => shortName(loaded.name, service)))].join(', ');
      const bytes = await copyImage(copy, { source, stack, target, onStep, signal });
      const detail = `${withShortDigests(copy.digest)}  sent ${humanSize(bytes)}`;
      rows.push({ name, state: 'copied', detail, color: 'green' });
      board.show(rows);
    }
    return undefined;
  } catch (error) {
    const Message = signal.aborted
      ? 'Interrupted.'
      : `The image of ${name} was not copied: ${errorText(error)}`;
    errors.print([
      Message,
      'Nothing was deployed. The next attempt sends only the layers that are still missing.',
    ]);
    if (signal.aborted) return { exitCode: EXIT.interrupted };
    return { exitCode: EXIT.notDeployed, problems: [{ Key: 'image', Message }] };
  }
}
