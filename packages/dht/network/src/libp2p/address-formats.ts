// A program's transport may add a format of addresses to the registry of `@multiformats/multiaddr`. In a program's bundle, the node runs on the
// package's copy of that library (packages/tools/cli/bin/library.js). So a node that is given modules of libp2p consults the program's registry.
import { registry } from '@multiformats/multiaddr'

export async function useProgramsAddressFormats(): Promise<void> {
  // The build leaves this import as it is. Outside such a bundle, both are the same library.
  const { registry: installed } = await import('@multiformats/multiaddr')
  if (installed !== registry) registry.getProtocol = (key) => installed.getProtocol(key)
}
