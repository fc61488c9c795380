import { LIMITS } from '#proto/base/limits.ts';
import { FOLDER_BYTES_MAX, FOLDER_ENTRIES_MAX } from '../../cli/compose/folders/entries.ts';
import { KEY_RULES, type KeyRule, type Verdict } from '../../cli/compose/keys.ts';
import { CONFIG_ENTRIES_MAX } from '../../cli/compose/local-paths.ts';
import { code, table } from './configuration.ts';

const INTRODUCTION = `<!-- Generated from deploy/cli/compose/keys.ts and deploy/package/manual/compose-page.ts by \`npm run gen\`. Do not edit. -->
# Compose files

[\`shoal deploy\`](../guides/deploy.md) lets Docker Compose read the files: \`docker compose\` or \`docker-compose\`, version 2 or later. So \`.env\`, variables,
\`include\`, \`extends\`, profiles and override files work as in Compose. This page explains how Shoal runs the result in a cluster.

The YAML aliases of one file may expand to 250,000 values, keys included, and 20 million characters. Shoal refuses a file with more before Compose reads
it. It cannot check a pipe other than the standard input, or a file that Compose fetches from Git or a registry.

The top-level key \`x-shoal-cluster\` names the cluster of a project, or a list of clusters. Commands are then [refused on any other](../guides/ci.md#staging-and-production).
The top-level key \`x-shoal-shared-secrets\` lists the secrets and variables in which a [preview](../guides/previews.md#secrets) may have a value of production.

## Environment variables

An unset variable becomes an empty string, with a warning. An unset variable is an error in an image name, a mount source, a secret or a password.
It is also an error if the running stack has a value in that place, or if you pass \`--strict\`.
Write \`\${NAME:-}\` if it may be empty. Compose 2 drops the first character of a
value that begins with a line feed; Compose 5 keeps it.

Secrets and configs can take their data from an environment variable of the shell or of the project's \`.env\`. A service gets a secret as a file, or with
\`x-shoal-environment\` as an environment variable that \`docker inspect\` does not show:

\`\`\`yaml
services:
  db:
    image: postgres:17
    secrets:
      - source: password
        x-shoal-environment: POSTGRES_PASSWORD
secrets:
  password:
    environment: DB_PASSWORD
\`\`\`

## Files and directories

Shoal keeps and shares mounted data much as \`docker compose up\` does.
The nodes do not have your project's directory, so Shoal uploads the paths that services mount. A path inside
that directory counts as relative, also as \`\${PWD}/data\`.

| item of \`volumes\` | result |
| --- | --- |
| \`./data:/var/lib/mysql\`, a writable directory | a [volume](../concepts/volumes.md), filled from the directory. Services with the same path, or one in it, share the volume and its node |
| \`./nginx.conf:/etc/nginx/nginx.conf\`, a file below ${LIMITS.configBytesEnd / 1024} KiB | a config. Without \`:ro\`, each replica gets [a writable copy](#single-files), and an empty file or a database gets a volume |
| \`./conf.d:/etc/nginx/conf.d:ro\`, a directory of that size with up to ${CONFIG_ENTRIES_MAX} entries | a config for each file. \`/docker-entrypoint-initdb.d\` needs no \`:ro\` |
| \`./site:/srv:ro\`, anything larger | an image, mounted read-only on any node |
| \`data:/var/lib/mysql\` | a volume. All services and replicas that mount it [run on the volume's node](../concepts/volumes.md#shared-volumes) |
| \`/srv/data:/data\`, \`~/data:/data\` | that path on the node, created if it is missing. If it is writable, the service [stays on its first node](../concepts/volumes.md#bind-mounts) |
| \`/cache\` | a volume for each replica, which [outlives updates](../guides/updates.md#anonymous-volumes) |

A changed file updates the services that mount it. A config has the mode of its file, without write permission for group and others. The config belongs to
root if the file is world-readable. Otherwise it keeps the file's owner.
\`docker config inspect\` shows its content, so declare keys and passwords
under \`secrets\`. Other files keep their owners and modes, apart from [what differs between laptops](../guides/deploy.md#permissions-and-line-endings). A directory may have ${FOLDER_BYTES_MAX / 1e9} GB and ${FOLDER_ENTRIES_MAX.toLocaleString('en')} entries.
If any file has changed, Shoal uploads the whole directory. A new empty subdirectory does not count as a change.
\`.git\`, sockets, pipes and devices are left out. So are the files of desktops and editors,
such as \`.DS_Store\`, \`._*\`, \`Thumbs.db\`, \`desktop.ini\` and \`.*.swp\`.

Compose drops an unknown mode before Shoal reads the file, so \`./app:/app:rx\` is a writable mount, as in \`docker compose up\`.

### A container's own files

A restart on the same node keeps the files that a container has written outside volumes: after a crash or a reboot, and after \`shoal stop\` or
\`shoal restart\`. Shoal starts the new task on that node, unless the node is down, full or drained, or five tasks have just failed there.
The files move to the new container. A restart with the order \`start-first\` copies them instead, without \`*.pid\` files. The old task is frozen
during the copy, for up to 5 s, and what it writes afterwards is lost.

**Files outside volumes end with their task** in an update, with \`docker service update --force\`, when the replica moves, and when its volume is reset or restored.
To keep a directory, list it under \`volumes\`, as \`/var/lib/app\` or \`data:/var/lib/app\`.

A tmpfs stays writable after a crash. In a container that Docker has restarted, it can be writable only for root.
\`post_start\` runs after each start, as with \`docker compose restart\`. Compose does not run it after a crash.

### Single files

A small file without \`:ro\` is a writable copy for each replica. Its changes outlive restarts and updates, but are not shared or backed up.
For that, give the mount \`x-shoal-path: files\`, which puts the file in a volume.

- Within 2 s of its first write, a replica is tied to its node. It stays in a drain, and waits if the node is down.
  If it moves all the same, as with its volume, the new task gets the project's version.
- If you change the file in the project, too, the task's version stays, with a warning.
- A change that would discard the writes is a [danger](../concepts/dangers.md), such as adding \`:ro\` or removing the replica.
- To free the replica, copy the file into the project with \`shoal cp\`, and deploy.

If the file belongs to someone other than the deploying user, the copy keeps that owner.
If that would stop the container's user from writing to the copy, the container's user becomes the owner.

The \`file\` of a secret or config belongs to root and has mode 0444, unless the service sets \`uid\`, \`gid\` or \`mode\`, or the file is private. A private
file, which is not readable for everyone, keeps its owner and mode, as MongoDB and ssh need for their keys.

- If the container's user could not read the file, that user becomes the owner.
  A program that starts as root and then changes its user needs the right owner, or \`uid\`.
- For a service without \`user\`, the file gets mode 0444 in two cases: it is already deployed with that mode, or you deploy from a Mac.
  The plan points this out. Set \`uid\` and \`mode\` to restrict access.
- Deploying from another checkout changes nothing, if the file there has the same mode and belongs to the deploying user.

### Writable directories

- **Data is copied once**, when the volume is new. Data means database files and files that Git ignores. The plan shows the size.
  Stop a local database before you deploy. Read-only mounts are sent whole. A preview gets no data, and [only files that Git tracks](../guides/previews.md#files).
- **The project's other files change as whole versions.** A directory has the version of the last deployment that mounts it, also with \`--only\`.
  It changes when the first service that mounts it is updated. A rollback restores the earlier version, and so does a failed deployment.
- **Steps and jobs finish first.** Before the files change, Shoal waits for the running [steps](../concepts/lifecycle.md#steps) and cron jobs that mount
  the directory, for up to their \`shoal.update.deadline\`. Then it changes the files, and then the services. After a failure, \`shoal stack abort\` ends the wait.
- **All tasks see the same version, and none is restarted for it**, as with a bind mount. This includes services that the deployment does not change,
  which the plan names, and \`shoal run\`. If such a service keeps files in memory, run \`shoal restart\`.
- **If a node cannot write the files** for a minute, the deployment fails with the cause. The node gets the directory's version as soon as it can.
- **A deployment deletes only the project's files**: those that Git tracked when they were sent, also in submodules, and those under
  \`x-shoal-path: files\`. Other removed files stay, because they may be uploads. The plan names them, with a command that removes them.
  A rollback deletes all files that later deployments have added.
- **A file that the application created stays, even if you commit it later.** Neither a rollback nor \`git rm\` removes it, so delete it in the container.
- **An incomplete checkout deletes nothing**: a directory that is missing or empty, as in CI, a submodule that is not checked out, or a sparse checkout.
  A file that Git has begun to ignore stays, too, if the deploying checkout still has it.
- **Git must work** if the directory is in a checkout. If Git is missing or fails, the deployment is refused, unless the mount has \`x-shoal-path\`.
- **A file that a task has written is never overwritten.** If the project has changed the same file, the deployment warns of it, as does \`docker service ps\`.
  To get the project's version, delete the file in a container that mounts its directory, and restart the task. If the volume is a single file, a task
  cannot delete it. Run \`shoal volume reset VOLUME\` instead, as the warning says: it restarts the tasks with the project's version.
- **A file that a task has deleted comes back when the project changes it.** A file or directory with a mount of its own comes back, with the
  project's content, whenever a task with that mount starts. Data does not come back: as in Docker, a missing path becomes an empty directory.
- **If you remove the last writable mount, read-only mounts get the project's files again.** They no longer see what tasks have written, and the plan
  warns of that. The data stays in the volume. To keep using it, remove \`:ro\` from one mount. Mounts of a missing or empty directory keep the volume anyway.

The volume is named after the path, such as \`shop_data-1a2b3c4d\`, and has the directory below \`files\`. A renamed directory is another volume. Nothing is
copied back to your machine. The long syntax has two extensions:

\`\`\`yaml
volumes:
  - type: bind
    source: ./dist
    target: /app/dist
    x-shoal-path: files
    x-shoal-labels: { shoal.backup.schedule: "@daily" }   # labels of the volume
\`\`\`

| \`x-shoal-path\` | the source is |
| --- | --- |
| \`files\` | kept up to date, even if Git ignores it. Removed files are deleted, including files that earlier deployments left in place. A small writable file gets a volume, too |
| \`data\` | copied once |
| \`empty\` | not copied |
| \`host\` | a path of the node. So is an absolute path that the stack already mounts from its node |

## Ports

A published port is open on all addresses of every node, or with \`mode: host\` of the task's node. A port that the file limits to one address never
becomes public: \`127.0.0.1:5432:5432\` is open [at that address of every node](../concepts/networking.md#publish-a-port-only-on-localhost), and any address other than
a loopback address is refused. Services of the same network need no published port to reach each other, and
[their names](../concepts/networking.md#names-of-starting-tasks) work while they start.

## Starts and updates

- A replica keeps its host name through crashes, moves and updates. Compose changes it in an update.
- A failed deployment rolls changed services back, and removes new ones, except those that write to a volume.
  [Other exceptions](../guides/deploy.md#when-shoal-does-not-roll-back) protect data, too.
- A service's [role](../concepts/lifecycle.md#roles) decides its update order, and whether it is restarted without \`restart\`.
  A service that is done with exit code 0 runs again only when it changes.
- An unhealthy task is replaced, [after 5 minutes](../guides/updates.md#unhealthy-tasks) if it writes to a volume, and never in its
  [first start](../guides/migrations.md#first-starts).
- An image's \`VOLUME\` and an anonymous volume [outlive updates](../guides/updates.md#anonymous-volumes).
- If another service depends on a service with \`service_completed_successfully\`, the dependency becomes a
  [job](../concepts/services.md#jobs). An existing service keeps its mode if you add or remove such a dependency later.
- If you take over a stack from \`docker stack deploy\`, some tasks are replaced. This affects services with a relative bind mount, and services
  with keys that Docker ignored, such as \`shm_size\`, \`tmpfs\` or \`container_name\`. **A worker without a restart policy is no longer restarted**; the plan names it.

## Keys

A key with the result *warning* has no effect. A key that is newer than this table is refused.
Warnings about harmless keys appear only with \`--verbose\`. Keys that start with \`x-\` are
left to other programs. Networks, volumes, secrets and configs that no service uses are not created.
`;

const RESULTS: Readonly<Record<Verdict, string>> = {
  translated: 'translated',
  warned: 'warning',
  refused: 'refused',
};
const SERVICE = /^services\.\*\.?/;

/** Returns docs/reference/compose.md, with the table of all keys of the Compose specification. */
export function composePage(): string {
  const titles = ['in', 'keys', 'result', 'effect or reason'];
  const rowsOf = (ofService: boolean): string[][] =>
    KEY_RULES.filter(({ parent }) => SERVICE.test(parent) === ofService).map(rowOf);
  return [
    INTRODUCTION,
    '### Keys of a service\n',
    ...table(titles, rowsOf(true)),
    '### Other keys\n',
    ...table(titles, rowsOf(false)),
  ].join('\n');
}

function rowOf({ parent, keys, verdict, note }: KeyRule): string[] {
  const place = parent.replace(SERVICE, '').replaceAll('*', 'NAME');
  return [place && code(place), keys.map(code).join(', '), RESULTS[verdict], note];
}
