/** Returns the single inputs of a text in the notation of deploy/package/manual/api-inputs.ts. */
export function expand(text: string): string[] {
  return (text.match(/\S+/g) ?? []).flatMap((word) => {
    const [, before, choices, after] = /^(.*?)\{(.*?)\}(.*)$/.exec(word) ?? [];
    return choices?.split(',').flatMap((choice) => expand(`${before}${choice}${after}`)) ?? word;
  });
}
