import { ShoalError } from '#proto/base/errors.ts';
import type { BuildOptions } from '../../core/build/build.ts';

/** Privileges that clients may ask for without a setting of the daemon, as in dockerd. */
const DEFAULT_ENTITLEMENTS: readonly string[] = ['network.host'];

/** Returns the privileges of a build's steps. FORBIDDEN if the daemon does not grant one that the client wants. */
export function privilegesOf(
  wanted: readonly string[],
  granted: readonly string[] = DEFAULT_ENTITLEMENTS,
): Pick<BuildOptions, 'allowInsecure' | 'allowHostNetwork'> {
  const refused = wanted.find((one) => !granted.includes(one));
  if (refused !== undefined)
    throw new ShoalError(
      'FORBIDDEN',
      `granting entitlement ${refused} is not allowed by build daemon configuration: set builder.entitlements in daemon.json`,
    );
  return {
    allowInsecure: wanted.includes('security.insecure'),
    allowHostNetwork: wanted.includes('network.host'),
  };
}
