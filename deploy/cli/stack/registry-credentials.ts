import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { invalid, messageOf, refused } from '#proto/base/errors.ts';
import { DEFAULT_DOMAIN, tryParseReference } from '#proto/image/reference.ts';
import type { RegistryAuth } from '#proto/types/specs.ts';
import { configFolder, readIfPresent } from '../endpoint.ts';

/** The parts of docker's config.json that `docker login` writes. */
interface DockerConfig {
  readonly auths?: Readonly<Record<string, StoredLogin>>;
  readonly credsStore?: string;
  readonly credHelpers?: Readonly<Record<string, string>>;
}

interface StoredLogin {
  /** `USER:PASSWORD` in base64. */
  readonly auth?: string;
  readonly username?: string;
  readonly password?: string;
  readonly identitytoken?: string;
  readonly registrytoken?: string;
}

interface Credentials {
  /** By the image's name; only images whose registry has a login. */
  readonly byImage: ReadonlyMap<string, RegistryAuth>;
  readonly warnings: readonly string[];
}

/** The name under which docker stores the login of Docker Hub. */
const HUB_SERVER = 'https://index.docker.io/v1/';
/** A helper may ask the user to unlock a key ring. */
const HELPER_MS_MAX = 60_000;
/** The user name with which a helper marks its secret as an identity token. */
const TOKEN_USER = '<token>';

/** Returns the logins of docker's client for these images. A login that cannot be read is a warning: the image may be public. */
export async function credentialsFor(
  images: readonly string[],
  env: NodeJS.ProcessEnv = process.env,
): Promise<Credentials> {
  const byImage = new Map<string, RegistryAuth>();
  const warnings: string[] = [];
  const byDomain = Map.groupBy(images, (image) => tryParseReference(image)?.domain);
  const lookUps = [...byDomain].map(async ([domain, names]) => {
    try {
      const auth = domain === undefined ? undefined : await loginFor(domain, env);
      if (auth !== undefined) for (const name of names) byImage.set(name, auth);
    } catch (error) {
      warnings.push(`the login for ${domain} is not used: ${messageOf(error)}`);
    }
  });
  await Promise.all(lookUps);
  return { byImage, warnings };
}

/** Returns the header in which Docker's API takes a login. */
export function authHeadersOf(auth: RegistryAuth | undefined): Record<string, string> {
  return auth ? { 'X-Registry-Auth': Buffer.from(JSON.stringify(auth)).toString('base64url') } : {};
}

/** Takes the login from DOCKER_AUTH_CONFIG, a credential helper or config.json, in this order. */
async function loginFor(domain: string, env: NodeJS.ProcessEnv): Promise<RegistryAuth | undefined> {
  const server = domain === DEFAULT_DOMAIN ? HUB_SERVER : domain;
  const given = storedLogin(parseJson('DOCKER_AUTH_CONFIG', env['DOCKER_AUTH_CONFIG']), server);
  if (given !== undefined) return given;
  const file = join(configFolder(env), 'config.json');
  const config = parseJson<DockerConfig>(file, readIfPresent(file));
  const helper = config.credHelpers?.[server] ?? config.credsStore;
  return helper ? await askHelper(`docker-credential-${helper}`, server, env) : storedLogin(config, server);
}

/** The error does not quote the text, as that of JSON.parse would: it contains passwords. */
function parseJson<T extends object>(source: string, text: string | undefined): Partial<T> {
  try {
    return { ...(JSON.parse(text?.trim() || '{}') as T) };
  } catch {
    throw invalid(`${source} is not valid JSON`);
  }
}

function storedLogin({ auths = {} }: DockerConfig, server: string): RegistryAuth | undefined {
  const found = auths[server] ?? Object.entries(auths).find(([key]) => hostOf(key) === hostOf(server))?.[1];
  const [user, ...rest] = Buffer.from(found?.auth ?? '', 'base64')
    .toString()
    .split(':');
  const { username = user, password = rest.join(':'), identitytoken, registrytoken } = found ?? {};
  if (!username && !identitytoken && !registrytoken) return undefined;
  return {
    ...(username && { username, password }),
    ...(identitytoken && { identitytoken }),
    ...(registrytoken && { registrytoken }),
    serveraddress: server,
  };
}

function hostOf(server: string): string {
  return server.replace(/^https?:\/\//, '').replace(/\/.*/, '');
}

/** Protocol: github.com/docker/docker-credential-helpers. */
async function askHelper(
  program: string,
  server: string,
  env: NodeJS.ProcessEnv,
): Promise<RegistryAuth | undefined> {
  const call = promisify(execFile)(program, ['get'], { env, timeout: HELPER_MS_MAX });
  call.child.stdin?.on('error', () => undefined).end(server);
  const { stdout } = await call.catch((error: Error & { readonly stdout?: string }) => {
    if (error.stdout?.includes('credentials not found')) return { stdout: '' };
    throw refused(`${program} failed: ${error.stdout?.trim() || error.message.trim()}`);
  });
  const { Username = '', Secret } = parseJson<{ Username: string; Secret: string }>(
    `the response of ${program}`,
    stdout,
  );
  if (!Secret) return undefined;
  const login =
    Username === TOKEN_USER ? { identitytoken: Secret } : { username: Username, password: Secret };
  return { ...login, serveraddress: server };
}
