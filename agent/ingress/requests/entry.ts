import { parseLogLine, type RequestLine } from './log-line.ts';

/** A record of the access log. */
export interface Entry {
  readonly serviceName: string;
  readonly request: RequestLine;
}

/** Returns undefined for a damaged record. `text` has one character for each byte. */
export function entryOf(text: string): Entry | undefined {
  const tab = text.indexOf('\t');
  const request = parseLogLine(text.slice(tab + 1));
  return tab >= 0 && request?.kind === 'request' ? { serviceName: text.slice(0, tab), request } : undefined;
}

/** Whether a request is for this host or wildcard. The empty host matches all. */
export function isForHost(request: RequestLine, host: string): boolean {
  if (host === '') return true;
  const name = request.host.toLowerCase().replace(/\.?(:\d*)?$/, '');
  return host === name || host === name.replace(/^[^.]+/, '*');
}
