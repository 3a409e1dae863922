// For objects with optional properties, which have to be absent instead of undefined.

/**
 * The properties that are not undefined, in their order:
 * `{ key, ...defined({ owner, expiresAt }) }`. Hot paths assign them instead (mutable.ts).
 */
export function defined<T extends object>(
  properties: T
): { [Name in keyof T]?: Exclude<T[Name], undefined> } {
  const found: Record<string, unknown> = {}
  for (const name in properties) if (properties[name] !== undefined) found[name] = properties[name]
  return found as ReturnType<typeof defined<T>>
}
