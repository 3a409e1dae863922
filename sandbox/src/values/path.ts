// The place of a part in a value. Codecs keep it as a stack, and join it only for an error, since errors are rare.
import { stepToItem } from './value.ts'

/** The name of the value, and then a property, an index, or a place in a Map or a Set for each level. */
export type Path = (string | number | { readonly isMap: boolean; index: number })[]

export function showPath([root, ...way]: Path): string {
  const steps = way.map((step) => {
    if (typeof step === 'object') return stepToItem(step.isMap, step.index)
    return typeof step === 'number' ? `[${step}]` : `.${step}`
  })
  return `${root}${steps.join('')}`
}
