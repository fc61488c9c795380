import test from 'ava';
import { howToInstall, type System } from '#deploy/cli/docker-advice.ts';

const LINUX: System = { platform: 'linux', release: '', hasDockerCe: false, isWsl: false };
const UBUNTU = 'ID=ubuntu\nID_LIKE=debian\n';

test('advice for Compose: names the package that this system has', (t) => {
  const cases: readonly (readonly [Partial<System>, RegExp])[] = [
    [{ platform: 'darwin' }, /brew install docker-compose .*cli-plugins/],
    [{ release: UBUNTU }, /apt install docker-compose-v2"/],
    [{ release: 'ID=linuxmint\nID_LIKE="ubuntu debian"' }, /apt install docker-compose-v2"/],
    [{ release: UBUNTU, hasDockerCe: true }, /apt install docker-compose-plugin"/],
    [{ release: UBUNTU, isWsl: true }, /WSL integration/],
    [{ release: 'VERSION_CODENAME=trixie\nID=debian' }, /apt install docker-compose"/],
    [{ release: 'VERSION_CODENAME=bookworm\nID=debian' }, /docker-compose-plugin from Docker's repository/],
    [{ release: 'ID="rocky"\nID_LIKE="rhel centos fedora"' }, /from Docker's repository/],
    [{ release: 'ID=alpine' }, /apk add docker-cli-compose"/],
    [{}, /from Docker's repository/],
  ];
  for (const [system, advice] of cases) t.regex(howToInstall('compose', { ...LINUX, ...system }), advice);
});
