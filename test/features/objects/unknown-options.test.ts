// The package's other entry points, such as `readObject` and `serveSteps`, refuse an unknown
// option, as nodes and clients do.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createMainline } from '../../../packages/dht/mainline/src/bittorrent.ts'
import { ownedKeys } from '../../../packages/interfaces/client/src/owned/owned-keys.ts'
import { steps } from '../../../packages/interfaces/client/src/steps/caller.ts'
import { serveSteps } from '../../../packages/interfaces/client/src/steps/server.ts'
import { HalleyProvider } from '../../../packages/interfaces/client/src/yjs/provider.ts'
import { readObject } from '../../../packages/ordered/aso/src/source.ts'
import { createSandbox } from '../../../sandbox/src/index.ts'

test('each names itself and the unknown option', async () => {
  const [absent, options] = [undefined as never, { wrong: 1 } as never]
  for (const [owner, make] of Object.entries({
    readObject: () => readObject('absent.js', options),
    createSandbox: () => createSandbox(options).then((sandbox) => sandbox.close()),
    createMainline: () => createMainline(options),
    ownedKeys: () => ownedKeys(absent, options),
    steps: () => steps('http://127.0.0.1:0', options),
    serveSteps: () => serveSteps({}, options),
    HalleyProvider: () => new HalleyProvider(absent, 'a', 'b', absent, options)
  }))
    await assert.rejects(Promise.try<unknown, []>(make), {
      message: RegExp(`^${owner}\\S* has no option "?wrong`)
    })
})
