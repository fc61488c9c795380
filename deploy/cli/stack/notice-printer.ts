import type { NoticeLevel } from '#proto/api/stacks.ts';
import { formatProblem, type StackWarning } from '#proto/text/deployment-problems.ts';
import type { Terminal } from '../terminal.ts';

interface Terminals {
  readonly out: Pick<Terminal, 'print'>;
  readonly errors: Pick<Terminal, 'print'>;
}

/** Prints the warnings of a deployment, each once, at the place of their level. */
export class NoticePrinter {
  readonly #notices = new Map<string, StackWarning>();
  readonly #printed = new Set<StackWarning>();
  readonly #isVerbose: boolean;
  readonly #terminals: Terminals;

  constructor({ verbose = false }: { readonly verbose?: boolean }, terminals: Terminals) {
    this.#isVerbose = verbose;
    this.#terminals = terminals;
  }

  get all(): StackWarning[] {
    return [...this.#notices.values()];
  }

  /** Prints warnings at once, so that a user sees them before a long build. */
  add(notices: readonly StackWarning[]): void {
    for (const notice of notices) this.#notices.getOrInsert(formatProblem(notice), notice);
    this.#terminals.errors.print(this.#takeLines('warning', 'Warning: '), 'yellow');
  }

  /** Continues the lines of a plan. */
  printNotes(): void {
    this.#terminals.out.print(this.#takeLines('note', '  '));
    if (this.#isVerbose) this.#terminals.out.print(this.#takeLines('detail', '  '));
  }

  printBroken(): void {
    this.#terminals.errors.print(this.#takeLines('broken', 'Warning: WILL NOT WORK: '), ['bold', 'red']);
  }

  /** Makes `printBroken` print its lines again, because other output has followed them. */
  repeatBroken(): void {
    for (const notice of this.#printed) if (notice.Level === 'broken') this.#printed.delete(notice);
  }

  #takeLines(level: NoticeLevel, prefix: string): string[] {
    const due = this.all.filter((notice) => notice.Level === level && !this.#printed.has(notice));
    for (const notice of due) this.#printed.add(notice);
    return due.map((each) => `${prefix}${formatProblem(each).trim()}`);
  }
}
