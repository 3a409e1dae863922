// A program's transport may add a format of addresses to the registry of `@multiformats/multiaddr`. The package has a copy of that library, because
// the installed one loads 60 modules (packages/tools/cli/bin/library.js). So a node that is given modules of libp2p consults the installed registry.
import { registry } from '@multiformats/multiaddr'

export async function useProgramsAddressFormats(): Promise<void> {
  // The build leaves this import as it is. In a checkout, both are the same library.
  const { registry: installed } = await import('@multiformats/multiaddr')
  if (installed !== registry) registry.getProtocol = (key) => installed.getProtocol(key)
}
