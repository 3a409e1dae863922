// The parameters of a user's protocol: its file declares them with their defaults, and an
// experiment sets them as `parameters.NAME`.

export type Parameter = number | boolean | string
export type Parameters = Readonly<Record<string, Parameter>>

type Widened<T> = T extends boolean ? boolean : T extends number ? number : T

/**
 * Declares parameters, and returns their values in this run. Times are milliseconds, and shares are
 * from 0 to 1. Outside a run, the values are the defaults (load.ts replaces this function).
 */
export function parameters<T extends Parameters>(
  defaults: T
): { readonly [Name in keyof T]: Widened<T[Name]> } {
  return defaults as never
}
