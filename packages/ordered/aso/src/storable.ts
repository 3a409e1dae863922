// Types for the values that an object can store, answer and receive: those of JSON, big integers,
// byte arrays and dates, in plain objects, arrays, maps and sets.
//
// Nodes check values at run time, too. With these types the compiler already finds the mistakes,
// and names the property:
//
//   interface Todo { title: string; links: { home?: URL } }
//   await node.put('todo', { value: todo })
//   // 'Todo' is not assignable to 'Unstorable<"links.home">'
//
// At run time, an instance of a subclass of `Date`, `Map` or `Set` becomes a plain one, except in a
// workflow, which refuses it. Extra properties of these and of arrays are dropped. A result may
// have `#private` fields if it has public fields too.

/**
 * `T` if all of it can be stored; otherwise `Unstorable`, which no value satisfies. If a function
 * of yours stores its argument, give the parameter the type `Storable<T>`. Then the compiler also
 * checks its callers.
 */
export type Storable<T> = [T] extends [Plain<T>] ? T : Unstorable<Places<T>>

/** Names the properties that cannot be stored, such as a RegExp, a URL or a function. */
export interface Unstorable<Place> {
  readonly [storable]: Place
}

declare const storable: unique symbol

/**
 * `T`, with `never` for each part that cannot be stored. `unknown` is accepted here, and checked at
 * run time. Arrays are mapped as objects, because the compiler evaluates the properties of objects
 * only when it needs them. Otherwise recursive types would never end.
 */
type Plain<T> = unknown extends T
  ? T
  : T extends Scalar
    ? T
    : T extends ReadonlyMap<infer Key, infer Item>
      ? PlainMap<Key, Item>
      : T extends ReadonlySet<infer Item>
        ? PlainSet<Item>
        : T extends Special
          ? never
          : T extends readonly (infer Item)[]
            ? { readonly [at: number]: Plain<Item> }
            : { [Name in keyof T]: Plain<T[Name]> }

interface PlainMap<Key, Item> {
  keys(): Iterable<Plain<Key>>
  values(): Iterable<Plain<Item>>
}

interface PlainSet<Item> {
  values(): Iterable<Plain<Item>>
}

/** The paths of the properties of `T` that cannot be stored: `due`, `people[].born`. */
type Places<T> =
  Path<T> extends infer Found
    ? Found extends `.${infer Place}`
      ? Place
      : Found extends ''
        ? 'all of it'
        : Found
    : never

/** The path has at most eight steps. That limit is needed for recursive types. */
type Path<T, Steps extends readonly 0[] = []> = [T] extends [Plain<T>]
  ? never
  : T extends Scalar
    ? never
    : Steps['length'] extends 8
      ? ''
      : T extends ReadonlyMap<infer Key, infer Item>
        ? `[]${Path<Key | Item, [...Steps, 0]>}`
        : T extends readonly (infer Item)[] | ReadonlySet<infer Item>
          ? `[]${Path<Item, [...Steps, 0]>}`
          : T extends Special
            ? ''
            : { [Name in keyof T & string]-?: `.${Name}${Path<T[Name], [...Steps, 0]>}` }[keyof T &
                string]

type Scalar = null | undefined | boolean | number | bigint | string | Uint8Array | Date

// Values with a prototype of their own, which would be lost when they are stored.
type Special =
  | symbol
  | { toJSON(): unknown }
  | RegExp
  | Error
  | PromiseLike<unknown>
  | WeakMap<WeakKey, unknown>
  | WeakSet<WeakKey>
  | ArrayBufferLike
  | ArrayBufferView
  | ((...args: never) => unknown)
