import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SignJWT } from 'jose';
import Provider, { type Configuration } from 'oidc-provider';
import { httpsFetch } from '#manager/access/oidc/issuer.ts';
import { httpSender } from '#proto/http/outgoing/send.ts';
import { selfSignedFiles } from '../self-signed.ts';

export const CLIENT = { id: 'shoal', secret: 'planted-client-secret' };
const KEY = generateKeyPairSync('rsa', { modulusLength: 2_048 }).privateKey;
const PAGES_MAX = 12;

/** A real oidc-provider behind HTTPS. It also signs tokens as a CI system does. */
export interface IdentityProvider extends AsyncDisposable {
  readonly issuer: string;
  /** The server's certificate, in PEM and as a file. */
  readonly ca: string;
  readonly caFile: string;
  /** The groups of each person. Those without an entry have no such claim. */
  readonly groups: Map<string, readonly string[]>;
  /** The paths that were asked for. */
  readonly requests: string[];
  /** Answers in the provider's place while it is set. */
  fault: ((...call: Parameters<RequestListener>) => unknown) | undefined;
  /** Further claims of each person. */
  readonly claims: Map<string, object>;
  /** Answers as the provider does, for a `fault` that changes only some requests. */
  handle: RequestListener;
  /** Returns a token that is valid for 5 minutes, unless `claims` say otherwise. */
  sign(claims: object): Promise<string>;
  /** Submits the provider's forms from `url` on, as a person. Returns the last address, which may be the redirect URI. */
  browse(url: string, person: string): Promise<URL>;
}

export async function startIdentityProvider(address: string, redirectUri: string): Promise<IdentityProvider> {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-provider-'));
  const files = selfSignedFiles(join(folder, 'server'), `IP:${address}`);
  const ca = readFileSync(files.certificate, 'utf8');
  const server = createServer({ cert: ca, key: readFileSync(files.key) });
  await once(server.listen(0, address), 'listening');
  const issuer = `https://${address}:${(server.address() as AddressInfo).port}`;
  const provider: IdentityProvider = {
    ...{
      issuer,
      ca,
      caFile: files.certificate,
      groups: new Map(),
      claims: new Map(),
      requests: [],
      fault: undefined,
    },
    handle: (request, reply) => void handle(request, reply),
    sign: (claims) =>
      new SignJWT({ iss: issuer, jti: randomUUID(), exp: Math.floor(Date.now() / 1_000) + 300, ...claims })
        .setProtectedHeader({ alg: 'RS256', kid: 'key' })
        .sign(KEY),
    browse: (url, person) => browse(new URL(url), person, ca),
    async [Symbol.asyncDispose]() {
      server.close().closeAllConnections();
      await once(server, 'close');
      rmSync(folder, { recursive: true, force: true });
    },
  };
  const handle = quietly(() => new Provider(issuer, configurationOf(redirectUri, provider))).callback();
  server.on('request', (request: IncomingMessage, reply: ServerResponse) => {
    provider.requests.push(request.url ?? '');
    if (provider.fault) provider.fault(request, reply);
    else void handle(request, reply);
  });
  return provider;
}

/** Each provider warns that its storage and its forms are only for development. */
function quietly<T>(make: () => T): T {
  const { warn } = console;
  console.warn = () => undefined;
  try {
    return make();
  } finally {
    console.warn = warn;
  }
}

function configurationOf(redirectUri: string, { groups, claims }: IdentityProvider): Configuration {
  const client = {
    redirect_uris: [redirectUri],
    grant_types: ['authorization_code', 'urn:ietf:params:oauth:grant-type:device_code'],
  };
  return {
    clients: [
      {
        ...client,
        client_id: CLIENT.id,
        client_secret: CLIENT.secret,
        token_endpoint_auth_method: 'client_secret_post',
      },
      { ...client, client_id: 'public', token_endpoint_auth_method: 'none' },
    ],
    jwks: { keys: [{ ...KEY.export({ format: 'jwk' }), kid: 'key' }] },
    cookies: { keys: ['test'] },
    claims: {
      profile: ['preferred_username', 'hasgroups'],
      email: ['email', 'email_verified'],
      groups: ['groups'],
    },
    features: { deviceFlow: { enabled: true } },
    pkce: { required: () => true },
    ttl: { AccessToken: 600, DeviceCode: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
    findAccount: (_context, id) => ({
      accountId: id,
      claims: () => ({ sub: id, preferred_username: id, groups: groups.get(id), ...claims.get(id) }),
    }),
  };
}

async function browse(start: URL, person: string, ca: string): Promise<URL> {
  const cookies = new Map<string, string>();
  let [url, body]: [URL, URLSearchParams | undefined] = [start, undefined];
  for (let pages = 0; pages < PAGES_MAX && url.origin === start.origin; pages++) {
    const cookie = [...cookies].map((pair) => pair.join('=')).join('; ');
    const headers = { cookie, 'content-type': 'application/x-www-form-urlencoded' };
    const request = { method: body ? 'POST' : 'GET', headers, body };
    const reply = await httpsFetch(httpSender(), url.href, request, { roots: ca, msMax: 30_000 });
    for (const [, name = '', value = ''] of (reply.headers.get('set-cookie') ?? '').matchAll(
      /(?:^|,)(_[\w.]+)=([^;]*)/g,
    ))
      cookies.set(name, value);
    const page = await reply.text();
    const next = reply.headers.get('location') ?? /<form[^>]* action="([^"]*)"/.exec(page)?.[1];
    if (next === undefined) return url;
    [url, body] = [new URL(next, url), reply.headers.has('location') ? undefined : filledForm(page, person)];
  }
  return url;
}

function filledForm(page: string, person: string): URLSearchParams {
  const hidden = [...page.matchAll(/<input type="hidden" name="([^"]*)" value="([^"]*)"/g)];
  const fields = hidden.map(([, name = '', value = '']): [string, string] => [name, value]);
  return new URLSearchParams([...fields, ['login', person], ['password', 'any']]);
}
