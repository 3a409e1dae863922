// Plants a fault into the source that this thread loads from now on.
import { registerHooks } from 'node:module'
import type { Mutation } from './table.ts'

export function plant({ file, find, replace }: Pick<Mutation, 'file' | 'find' | 'replace'>): void {
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context)
      if (!url.endsWith(`/packages/${file}`)) return loaded
      return { ...loaded, source: String(loaded.source).replace(find, () => replace) }
    }
  })
}
