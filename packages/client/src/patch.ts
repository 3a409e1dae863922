// Applies the JSON Patches (RFC 6902) that a node sends to a watcher (packages/gateway/src/routes/differences.ts).

interface Operation {
  readonly op: 'add' | 'remove' | 'replace' | 'move'
  readonly path: string
  readonly value?: unknown
}

/** Changes the JSON in place. Nodes never patch the root, and move a property only to the end of its object. */
export function applyPatch(json: unknown, patch: unknown): void {
  for (const { op, path, value } of patch as readonly Operation[]) {
    const names = path.split('/').map((name) => name.replaceAll('~1', '/').replaceAll('~0', '~'))
    // A path must not lead to a prototype.
    const own = (within: Record<string, unknown>, name: string) =>
      (Object.hasOwn(within, name) ? within[name] : undefined) as Record<string, unknown>
    const name = names.pop() as string
    const parent = names.slice(1).reduce(own, json as Record<string, unknown>)
    if (Array.isArray(parent))
      parent.splice(Number(name), op === 'add' ? 0 : 1, ...(op === 'remove' ? [] : [value]))
    else {
      const kept = op === 'move' ? parent[name] : value
      if (op === 'move' || op === 'remove') delete parent[name]
      if (op !== 'remove') parent[name] = kept
    }
  }
}
