/* A service with data: each of its tasks appends the name of its node to a file in a volume, and serves that file. */

const PORT = 8081;
const SCRIPT = 'echo "$NODE" >> /www/journal && exec /bin/sh /serve.sh';

/** Returns the spec of the service. `image` is one of the web service, which serves /www. */
export function journalSpec(image: string): object {
  const container = {
    Image: image,
    Args: ['/bin/sh', '-c', SCRIPT],
    Env: ['NODE={{.Node.Hostname}}'],
    Mounts: [{ Type: 'volume', Source: 'journal', Target: '/www' }],
  };
  return {
    Name: 'journal',
    TaskTemplate: { ContainerSpec: container, Placement: { Constraints: ['node.role==worker'] } },
    EndpointSpec: { Ports: [{ Protocol: 'tcp', TargetPort: 80, PublishedPort: PORT }] },
  };
}

/** Returns the lines of the file, through the published port of a node; none while the service does not answer. */
export async function readJournal(address: string): Promise<string[]> {
  try {
    const response = await fetch(`http://${address}:${PORT}/journal`, { signal: AbortSignal.timeout(1_000) });
    return response.ok ? (await response.text()).trim().split('\n') : [];
  } catch {
    return [];
  }
}
