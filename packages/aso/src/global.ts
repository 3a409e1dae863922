// What `import { comet } from 'halley-dht/object'` gives. In a bundle the import is replaced by the sandbox's global.
import type { Comet } from './comet.ts'
import type { Caller } from './object.ts'

interface CometInClass extends Comet {
  /** The caller of this event, as handlers get it. `onTimer`, `onMerge` and `selectReplicas` have none. */
  readonly caller: Caller
}

/** The node that runs the object. Outside the sandbox it stands for `globalThis.comet`, which a unit test may set. */
export const comet = new Proxy({} as CometInClass, {
  get(_, name) {
    const { comet: actual } = globalThis as { comet?: object }
    if (actual !== undefined) return Reflect.get(actual, name)
    if (typeof name === 'symbol') return undefined
    throw new TypeError(`comet.${name} exists only in the sandbox; run the object with halley-dht/testing`)
  }
})
