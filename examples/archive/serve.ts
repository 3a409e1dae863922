// Starts a Halley node with the archive's front end.
//
//   npx node examples/archive/serve.ts --listen HOST:PORT [--data FOLDER] [--bootstrap ADDRESS]... [--copies COUNT] [--append-only]
//
// The code is in packages/applications/servers/src/archive.
import { loadApplication, runAlone } from '@halley/servers'

await runAlone(await loadApplication('archive'))
