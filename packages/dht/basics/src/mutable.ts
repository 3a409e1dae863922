// Removes `readonly`, for building an object whose optional properties are assigned one by one. Hot
// paths do that instead of using conditional spreads, each of which costs V8 a call into its
// runtime.
export type Mutable<T> = { -readonly [Name in keyof T]: T[Name] }
