// Importing this file loads the sandbox. Otherwise a node does that during the first request that
// runs a handler. From the sources it takes almost two seconds of CPU, so on busy cores that
// request would time out.
import { createSandbox } from '@halley/sandbox'

await (await createSandbox({ attempts: true })).close()
