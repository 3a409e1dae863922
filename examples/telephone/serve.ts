// Starts a Halley node with a SIP registrar and proxy. Users set their passwords through its HTTP server.
//
//   npx node examples/telephone/serve.ts --listen HOST:PORT [--data FOLDER] [--bootstrap ADDRESS]... [--copies COUNT] [--name HOST] [--redirect]
//
// The code is in packages/applications/servers/src/telephone.
import { loadApplication, runAlone } from '@halley/servers'

await runAlone(await loadApplication('telephone'))
