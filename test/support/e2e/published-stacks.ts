import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';

const FOLDER = join(import.meta.dirname, '../../data/stacks');

export interface PublishedStack {
  readonly name: string;
  readonly file: string;
  readonly text: string;
}

/** Copies the stack files of `test/data/stacks` to a folder, and writes the files to which they refer. */
export function copyPublishedStacks(folder: string): PublishedStack[] {
  return readdirSync(FOLDER).map((name) => {
    const file = join(folder, name);
    copyFileSync(join(FOLDER, name), file);
    const text = readFileSync(file, 'utf8');
    for (const [, own = ''] of text.matchAll(/file: \.\/([\w.-]+)/g))
      writeFileSync(join(folder, own), `KEY=${own}\n`);
    return { name: basename(name, '.yml'), file, text };
  });
}

const DIGEST = `sha256:${'ab'.repeat(32)}`;
/** A stack with every key that `docker stack deploy` honours and the published ones lack. */
const EVERY_KEY = `
services:
  web:
    image: example/web:1@${DIGEST}
    entrypoint: [/entry, "a b"]
    command: ["$$HOME", "yes", "12:30:45", "0777"]
    environment: {PRICE: "5$$", EMPTY: "", SWITCH: "on", LINES: "a\\nb"}
    working_dir: /srv
    init: true
    tty: true
    stdin_open: true
    read_only: true
    stop_signal: SIGINT
    stop_grace_period: 1m30s
    healthcheck: {test: ["CMD", "true"], interval: 1m, timeout: 500ms, retries: 2, start_period: 3s, start_interval: 1s}
    extra_hosts: ["db:10.1.2.3", "six:2001:db8::1"]
    dns: [192.0.2.1]
    dns_search: [example.com]
    sysctls: {net.core.somaxconn: "1024"}
    cap_add: [NET_ADMIN]
    cap_drop: [CHOWN]
    ulimits: {nofile: {soft: 10, hard: 20}, nproc: 5}
    oom_score_adj: 100
    tmpfs: [/run]
    volumes:
      - {type: volume, source: named, target: /named, volume: {nocopy: true}}
      - {type: volume, source: outside, target: /outside, read_only: true}
      - {type: volume, target: /anonymous}
      - {type: tmpfs, target: /tmp, tmpfs: {size: 1000000}}
    ports:
      - {target: 53, published: 8153, protocol: udp, mode: host}
      - {target: 80}
    networks:
      plain: {aliases: [www, site]}
      fixed: {}
    deploy:
      endpoint_mode: vip
      labels: {route: "Host(\`a\`) && $$x"}
      rollback_config: {parallelism: 0, delay: 1s, monitor: 2s, max_failure_ratio: 0.25, order: start-first}
      restart_policy: {condition: on-failure, delay: 2s, max_attempts: 3, window: 1h}
      resources:
        limits: {cpus: "0.25", memory: 64M, pids: 50}
        reservations: {cpus: "0.001", memory: 5000000b, generic_resources: [{discrete_resource_spec: {kind: gpu, value: 2}}]}
      placement:
        constraints: [node.labels.zone == a]
        preferences: [{spread: node.labels.rack}]
        max_replicas_per_node: 3
  quiet:
    image: example/quiet@${DIGEST}
    healthcheck: {disable: true}
    deploy: {replicas: 0, endpoint_mode: dnsrr}
networks:
  plain: {internal: true, attachable: true, labels: {use: test}, driver_opts: {com.docker.network.driver.mtu: "1400"}}
  fixed: {name: fixed-name, ipam: {config: [{subnet: 192.168.77.0/24}]}}
volumes:
  named: {name: other-name, driver: local, driver_opts: {type: tmpfs, device: tmpfs}, labels: {keep: "yes"}}
  outside: {external: true}
`;

/** Writes the published stacks and one named `every`. Their images have digests, so no registry is asked for them. */
export function writePinnedStacks(folder: string): PublishedStack[] {
  const stacks = [
    ...copyPublishedStacks(folder).map((stack) => ({
      ...stack,
      text: stack.text.replace(/image: ([^\s,}]+)/g, `image: $1@${DIGEST}`),
    })),
    { name: 'every', file: join(folder, 'every.yml'), text: EVERY_KEY },
  ];
  for (const { file, text } of stacks) writeFileSync(file, text);
  return stacks;
}
