// Encodes the arguments of a call or a message as a storable value (values/value.ts). Values have
// no `undefined`, so the mark `{ $undefined: true }` stands for such an argument. An argument that
// happens to look like the mark is wrapped once more: `{ $undefined: { $undefined: true } }`.
//
// The client shares this file, because users sign the marked arguments.

/** Marks the undefined arguments. */
export function markUndefined<T>(args: readonly (T | undefined)[]): readonly (T | Mark)[] {
  // Unlike most methods of arrays, `includes` and `Array.from` treat the holes of a sparse array as
  // `undefined`.
  if (!args.includes(undefined) && !hasMarks(args)) return args as readonly T[]
  return Array.from(args, (arg) =>
    arg === undefined ? { $undefined: true } : isMark(arg) ? { $undefined: arg } : arg
  )
}

/** The inverse of `markUndefined`, with `absent` for `undefined`. */
export function unmarkUndefined<T>(args: readonly T[], absent: T): T[] {
  return args.map((arg) =>
    !isMark(arg) ? arg : arg.$undefined === true ? absent : (arg.$undefined as T)
  )
}

/**
 * The arguments for stored classes that know no marks: trailing undefined arguments are omitted,
 * and the other undefined ones become null.
 */
export function withoutUndefined<T>(args: readonly (T | undefined)[]): (T | null)[] {
  return Array.from(
    args.slice(0, args.findLastIndex((arg) => arg !== undefined) + 1),
    (arg) => arg ?? null
  )
}

type Mark = { readonly $undefined: true | Mark }

/**
 * Bounds the recursion of `isMark`, because an argument may contain itself. No valid value is
 * nested this deeply.
 */
const DEPTH = 100

export function hasMarks(args: readonly unknown[]): boolean {
  for (const arg of args) if (isMark(arg)) return true
  return false
}

function isMark(arg: unknown, level = 0): arg is Mark {
  if (typeof arg !== 'object' || arg === null || !Object.hasOwn(arg, '$undefined') || level > DEPTH)
    return false
  const { $undefined: inner, ...others } = arg as { $undefined: unknown }
  return (
    Object.values(others).every((other) => other === undefined) &&
    (inner === true || isMark(inner, level + 1))
  )
}
