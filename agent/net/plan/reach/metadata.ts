/** The addresses at which clouds serve a machine's credentials and user data, from each provider's manual. */
export const METADATA_ADDRESSES: readonly string[] = [
  // AWS, Azure, Google, Oracle, IBM, Hetzner, DigitalOcean, Linode, Vultr, OpenStack and most others.
  '169.254.169.254',
  // AWS: the instance, ECS and EKS.
  ...['fd00:ec2::254', '169.254.170.2', '169.254.170.23', 'fd00:ec2::23'],
  // Azure's WireServer.
  '168.63.129.16',
  // Google.
  'fd20:ce::254',
  // Oracle.
  ...['192.0.0.192', 'fd00:c1::a9fe:a9fe'],
  // Alibaba.
  '100.100.100.200',
  // Tencent.
  '169.254.0.23',
  // Scaleway.
  ...['169.254.42.42', 'fd00:42::42'],
  // Linode.
  'fd00:a9fe:a9fe::1',
  // OpenStack.
  'fe80::a9fe:a9fe',
];
