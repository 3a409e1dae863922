// Starts a Halley node with a caching proxy for web sites, and a DNS server that names the nearest proxies.
//
//   npx node examples/web-cache/serve.ts --listen HOST:PORT --site NAME=URL... [--dns HOST:PORT] [--megabytes COUNT]
//     [--purge-seconds COUNT] [--timeout-seconds COUNT] [--data FOLDER] [--bootstrap ADDRESS]... [--copies COUNT]
//
// The code is in packages/applications/servers/src/web-cache.
import { loadApplication, runAlone } from '@halley/servers'

await runAlone(await loadApplication('web-cache'))
