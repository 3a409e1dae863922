// Recognizes what a source file imports from 'halley-dht/object'. A bundle replaces that module
// with Halley's own code, and the class compiler gives some of its exports a meaning.

import type { Node } from '@babel/types'
import type { Module } from './module.ts'

/** The imports that a bundle replaces by Halley's own code. */
export const IS_GENERATED = /^(halley-dht\/object|@halley\/aso)$/

/** Whether an expression is this export of 'halley-dht/object'. */
export function isOurs(module: Module, node: Node, name: string): boolean {
  const binding = module.binding(node)
  return (
    binding !== undefined &&
    'from' in binding &&
    binding.name === name &&
    IS_GENERATED.test(binding.from)
  )
}
