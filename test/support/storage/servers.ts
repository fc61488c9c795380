import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from '../free-port.ts';
import { waitFor } from '../wait-for.ts';
import { storageProgram } from './programs.ts';

export const S3_KEYS = { AWS_ACCESS_KEY_ID: 'accesskeyofann', AWS_SECRET_ACCESS_KEY: 'secretkeyofann' };
const USER_ID = 4711;
const START_MS_MAX = 180_000;

export interface Storage {
  readonly repository: string;
  /** The contents of a file for `--keys-file`. */
  readonly keys: string;
}

/** Real servers for repositories. They listen on loopback, behind a port of `host` that refuses connections above a limit. */
export class StorageServers extends AsyncDisposableStack {
  readonly connections = { peak: 0, refused: 0 };
  readonly #folder = this.use(mkdtempDisposableSync(join(tmpdir(), 'shoal-test-storage-'))).path;
  /** The root folder of the SFTP user. */
  readonly sftpRoot = join(this.#folder, 'box');
  readonly #host: string;
  readonly #connectionsMax: number;

  constructor(host = '127.0.0.1', connectionsMax = 10) {
    super();
    this.#host = host;
    this.#connectionsMax = connectionsMax;
  }

  /** Starts SeaweedFS, which checks the signature of each request. */
  async startS3(): Promise<Storage> {
    const { AWS_ACCESS_KEY_ID: accessKey, AWS_SECRET_ACCESS_KEY: secretKey } = S3_KEYS;
    const identities = [{ name: 'ann', credentials: [{ accessKey, secretKey }], actions: ['Admin'] }];
    const port = await freePort();
    const args = [
      ...[
        'server',
        '-dir=.',
        '-ip=127.0.0.1',
        '-ip.bind=127.0.0.1',
        '-master.peers=none',
        '-master.telemetry=false',
      ],
      ...[
        '-master.volumeSizeLimitMB=64',
        '-volume.max=32',
        '-volume.minFreeSpace=0',
        '-s3',
        '-s3.port.iceberg=0',
      ],
      `-s3.config=${this.#write('s3.json', JSON.stringify({ identities }))}`,
      ...[`-s3.port=${port}`, `-s3.port.grpc=${await freePort()}`],
    ];
    for (const part of ['master', 'volume', 'filer'])
      args.push(`-${part}.port=${await freePort()}`, `-${part}.port.grpc=${await freePort()}`);
    return {
      repository: `s3:http://${this.#host}:${await this.#serve(port, storageProgram('weed'), args)}/backups/shop`,
      keys: `export AWS_ACCESS_KEY_ID=${accessKey}  # of Ann\nexport AWS_SECRET_ACCESS_KEY="${secretKey}"\n`,
    };
  }

  /** Starts OpenSSH for a user without a shell, in a chroot without programs. Only the server's mount namespace has that user. */
  async startSftp(): Promise<Storage> {
    const [port, own, host] = [await freePort(), this.#newKey('own'), this.#newKey('host')];
    mkdirSync(join(this.sftpRoot, 'home'), { recursive: true, mode: 0o755 });
    chownSync(join(this.sftpRoot, 'home'), USER_ID, USER_ID);
    const users = Object.entries({ root: 0, sshd: USER_ID + 1, ann: USER_ID });
    this.#write(
      'passwd',
      users.map(([name, id]) => `${name}:*:${id}:${id}::/home:/usr/sbin/nologin\n`).join(''),
    );
    const settings = [
      ...[`ListenAddress 127.0.0.1:${port}`, `HostKey ${host}`, 'PidFile none', 'PerSourcePenalties no'],
      ...['AuthorizedKeysFile /run/own.pub', 'AuthenticationMethods publickey', 'AllowUsers ann'],
      ...['Subsystem sftp internal-sftp', 'ForceCommand internal-sftp', 'ChrootDirectory /run/box'],
    ];
    const config = this.#write('sshd_config', `${settings.join('\n')}\n`);
    // sshd wants /var/empty, and that only root can write to the folders above a chroot.
    // A mount on /etc/passwd alone would vanish when anyone adds a user to the machine, which replaces that file.
    const script = `mount -t tmpfs -o mode=755 tmpfs /run; mkdir /run/box; mount --bind box /run/box; cp own.pub /run
      mount -t tmpfs -o mode=755 tmpfs /etc; cp passwd /etc
      mount -t tmpfs -o mode=755 tmpfs /var; mkdir /var/empty; exec "$@"`;
    const args = ['--mount', 'sh', '-ec', script, 'sh', storageProgram('sshd'), '-De', '-f', config];
    const front = await this.#serve(port, 'unshare', args);
    return {
      repository: `sftp://ann@${this.#host}:${front}/shop`,
      keys: `${readFileSync(own)}[${this.#host}]:${front} ${readFileSync(`${host}.pub`)}`,
    };
  }

  #write(name: string, text: string): string {
    writeFileSync(join(this.#folder, name), text);
    return join(this.#folder, name);
  }

  #newKey(name: string): string {
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', name], { cwd: this.#folder });
    return join(this.#folder, name);
  }

  /** Starts a program that listens on `port`, and returns the port in front of it. */
  async #serve(port: number, program: string, args: readonly string[]): Promise<number> {
    const env = { PATH: process.env['PATH'], HOME: this.#folder };
    const server = spawn(program, args, { cwd: this.#folder, env, stdio: ['ignore', 'ignore', 'pipe'] });
    const exited = once(server, 'exit');
    let log = '';
    server.stderr.on('data', (chunk) => (log = `${log}${chunk}`.slice(-2_000)));
    this.defer(async () => {
      server.kill('SIGKILL');
      await exited;
    });
    await waitFor(`${program} listens`, () => server.exitCode !== null || accepts(port), START_MS_MAX);
    if (server.exitCode !== null) throw new Error(`${program} has ended: ${log}`);
    return await this.#limit(port);
  }

  async #limit(port: number): Promise<number> {
    const open = new Set<Socket>();
    const front = createServer({ noDelay: true }, (client) => {
      this.connections.peak = Math.max(this.connections.peak, open.add(client).size);
      const server = connect({ port, host: '127.0.0.1', noDelay: true }).on('error', () => client.destroy());
      client.on('error', () => undefined).on('close', () => open.delete(client) && server.destroy());
      client.pipe(server).pipe(client);
    });
    front.maxConnections = this.#connectionsMax;
    await once(front.on('drop', () => this.connections.refused++).listen(0, this.#host), 'listening');
    this.use(front);
    this.defer(() => {
      for (const client of open) client.destroy();
    });
    return (front.address() as AddressInfo).port;
  }
}

/** Rejects unless a server listens on this port of loopback. */
export async function accepts(port: number): Promise<true> {
  const socket = connect(port, '127.0.0.1');
  await once(socket, 'connect');
  socket.destroy();
  return true;
}
