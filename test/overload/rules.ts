// The code that the nodes of a storm run: today's, or that of release 0.7.0 from a checkout.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as cores from '@halley/cores'
import * as model from '@halley/model'
import * as library from 'halley/simulated'
import { packageIn } from '../upgrade/checkout.ts'

export interface Rules {
  readonly model: typeof model
  readonly cores: typeof cores
  readonly library: typeof library
  /** Whether the release has a load meter and a request queue. */
  readonly measuresLoad: boolean
}

export const TODAY: Rules = { model, cores, library, measuresLoad: true }

export const COMMIT_OF_0_7 = 'a33835a3'

export async function rulesIn(checkout: string): Promise<Rules> {
  const load = (name: string, file: string) =>
    import(pathToFileURL(join(packageIn(checkout, name), file)).href)
  const released = await load('@halley/model', 'src/index.ts')
  return {
    model: released,
    cores: await load('@halley/request-path', 'src/index.ts'),
    library: await load('halley', 'src/api/simulated.ts'),
    measuresLoad: 'RequestQueue' in released
  }
}
