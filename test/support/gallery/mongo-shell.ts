/** The shell of MongoDB 5 sometimes writes a line of its log to stdout when it starts, in spite of `--quiet`. */
export function withoutMongoLog(output: string): string {
  return output.replace(/^\{"t":\{"\$date".*\n?/gm, '');
}
