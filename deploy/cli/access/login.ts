import { Command } from 'commander';
import type { CodeKind } from '#proto/api/access.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { hostAndPort } from '#proto/http/hosts.ts';
import { rolesText } from '#proto/text/access.ts';
import { DEFAULT_ACCESS_PORT } from '#proto/types/access/login.ts';
import { BY_JOB, BY_SSO } from '../oidc/methods.ts';
import { minuteOf } from '../output.ts';
import {
  checkContext,
  knownFingerprint,
  rememberFingerprint,
  useContext,
  writeContext,
} from './docker-context.ts';
import { parseFingerprint, parseLoginAddress, verifiedClient } from './first-contact.ts';
import { BY_INVITATION, BY_PASSWORD, BY_TOKEN, type LoginMethod, type LoginOpts } from './methods.ts';
import { inputLines } from './secret-input.ts';
import { storedLogin } from './session.ts';

const METHODS: readonly LoginMethod[] = [BY_INVITATION, BY_PASSWORD, BY_TOKEN, BY_SSO, BY_JOB];

/** `shoal login`. */
export function loginCommand(): Command {
  const command = new Command('login').argument(
    '<host>',
    `HOST or HOST:PORT of a manager (default port: ${DEFAULT_ACCESS_PORT})`,
  );
  for (const option of METHODS.flatMap((method) => method.options())) command.addOption(option);
  return command
    .option('--fingerprint <hex>', 'verify the cluster by this fingerprint (default: SHOAL_FINGERPRINT)')
    .option('--project <name>', 'the project of the objects that this login creates')
    .option('--context <name>', 'the name of the Docker context (default: shoal-HOST)')
    .option('--no-use', 'do not make the context the current one')
    .action(logIn);
}

export async function logIn(host: string, given: LoginOpts): Promise<void> {
  const { env } = process;
  const address = parseLoginAddress(host);
  const context = given.context ?? contextNameOf(address);
  checkContext(context, env);
  const opts = await withToken(given);
  const method = methodOf(opts);
  const client = await verifiedClient(address, await expectedFingerprint(address, opts));
  const { publicKey, privateKey } = newKeys();
  const login = await method.exchange({ client, host: hostAndPort(address).host, publicKey, opts });
  const earlier = storedLogin(context);
  writeContext(context, { address, login, key: privateKey }, env);
  const { fingerprintOf } = await import('#proto/api/login-codes.ts');
  rememberFingerprint(address, fingerprintOf(login.Authority), env);
  if (opts.use) useContext(context, env);
  // Its key is gone, so a failure leaves only a row that expires.
  await earlier?.revoke().catch(() => undefined);
  console.log(`Logged in as ${login.Name} until ${minuteOf(login.ExpiresAt)}. Roles: ${rolesText(login)}.`);
  console.log(usageText(context, opts.use));
}

export function contextNameOf(address: string): string {
  const short = address.replace(new RegExp(`:${DEFAULT_ACCESS_PORT}$`), '');
  return `shoal-${short.replaceAll(/[[\]]/g, '').replaceAll(':', '-')}`;
}

/** SHOAL_TOKEN applies only if no option chooses a method. */
async function withToken(opts: LoginOpts): Promise<LoginOpts> {
  const ofEnvironment = METHODS.some((method) => method.isChosen(opts)) ? '' : process.env['SHOAL_TOKEN'];
  const token = opts.tokenStdin ? (await inputLines())[0] : ofEnvironment;
  if (opts.tokenStdin && !token) throw invalid('--token-stdin: the standard input has no token');
  return token ? { ...opts, token: token.trim() } : opts;
}

function methodOf(opts: LoginOpts): LoginMethod {
  const [method, ...others] = METHODS.filter((each) => each.isChosen(opts));
  if (method === undefined || others.length > 0)
    throw invalid(
      'expected one way to log in, such as --invitation CODE, --user NAME, --sso, --ci or a token in SHOAL_TOKEN: see "shoal login --help"',
    );
  if (opts.passwordStdin && method !== BY_PASSWORD && method !== BY_INVITATION)
    throw invalid('--password-stdin needs --user or --invitation');
  return method;
}

/** Returns undefined if only a public certificate can verify the cluster. */
async function expectedFingerprint(address: string, opts: LoginOpts): Promise<string | undefined> {
  const ofCode =
    (await fingerprintIn('invitation', opts.invitation)) ?? (await fingerprintIn('token', opts.token));
  const text = opts.fingerprint ?? (process.env['SHOAL_FINGERPRINT'] || undefined);
  const given = text === undefined ? undefined : parseFingerprint(text);
  if (given !== undefined && ofCode !== undefined && given !== ofCode)
    throw new ShoalError(
      'UNAUTHENTICATED',
      `the invitation or token is not of the cluster with the fingerprint ${given}`,
    );
  return given ?? ofCode ?? knownFingerprint(address, process.env);
}

async function fingerprintIn(kind: CodeKind, text: string | undefined): Promise<string | undefined> {
  if (text === undefined) return undefined;
  // Loaded on demand, like all that needs node:crypto: every command would start later.
  const { parseCode } = await import('#proto/api/login-codes.ts');
  const code = parseCode(text);
  if (code?.kind === kind) return code.fingerprint;
  throw invalid(`invalid ${kind}: expected the whole text, which begins with shoal_${kind}_`);
}

function newKeys(): { readonly publicKey: string; readonly privateKey: string } {
  return process.getBuiltinModule('node:crypto').generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
}

function usageText(context: string, isCurrent: boolean): string {
  const options = `"docker --context ${context}" and "shoal --host ${context}"`;
  if (!isCurrent) return `Use ${options}.`;
  const overriding = ['SHOAL_HOST', 'DOCKER_HOST', 'DOCKER_CONTEXT'].find(
    (name) => process.env[name] && process.env[name] !== context,
  );
  return overriding === undefined
    ? `docker and shoal now use the context ${context}.`
    : `${overriding} overrides the new context: unset it, or use ${options}.`;
}
