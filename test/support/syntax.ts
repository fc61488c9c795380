import type { SourceFile } from 'typescript/ast';
import { API, EmitFlags } from 'typescript/sync';

/** The compiler runs as a child process, which ends with this process and does not keep it alive. */
const compiler = new API();

/** Returns the syntax tree of a text. Its `fileName` is `path`, made absolute; the file need not exist. */
export function parse(path: string, text: string): SourceFile {
  // The tree stays readable after the compiler has released its own copy.
  using retained = compiler.createSourceFile(path, text);
  return retained.sourceFile;
}

/** Returns the code of a file without its comments, in the compiler's formatting. */
export function withoutComments(source: SourceFile): string {
  const emitContext = compiler.printer.createEmitContext();
  emitContext.setEmitFlags(source, EmitFlags.NoComments | EmitFlags.NoNestedComments);
  return compiler.printer.printFile(source, { emitContext });
}
