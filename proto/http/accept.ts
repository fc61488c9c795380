/**
 * Returns the offered media type that the header `Accept` names with the highest quality (RFC 9110, 12.5.1), or undefined
 * if it names none. Wildcards choose nothing, so that a client without a preference gets the route's usual type.
 */
export function preferredType(accept: string | undefined, offered: readonly string[]): string | undefined {
  const named = (accept ?? '').split(',').map(mediaRange);
  const usable = named.filter(({ type, quality }) => quality > 0 && offered.includes(type));
  return usable.toSorted((a, b) => b.quality - a.quality)[0]?.type;
}

function mediaRange(text: string): { readonly type: string; readonly quality: number } {
  const [type = '', ...parameters] = text.split(';').map((part) => part.trim().toLowerCase());
  const quality = parameters.find((parameter) => parameter.startsWith('q='))?.slice('q='.length);
  return { type, quality: Number(quality ?? 1) };
}
