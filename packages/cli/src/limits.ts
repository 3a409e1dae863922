// The flags for the limits of objects with code, which `start`, `try` and `dev` share.
import { HIGHEST_OBJECT_LIMITS, OBJECT_LIMITS, type ObjectLimits } from '@halley/model'
import type { Command } from 'commander'
import { wholeOption } from './options.ts'

export interface LimitArguments {
  readonly maxInstructions?: number
  readonly maxMemory?: number
  readonly maxState?: number
  readonly maxCode?: number
}

export function withLimits(command: Command): Command {
  const option = (flags: string, text: string, name: keyof ObjectLimits) =>
    wholeOption(flags, text, [1, HIGHEST_OBJECT_LIMITS[name]], OBJECT_LIMITS[name])
  return command
    .addOption(option('--max-instructions <count>', 'instructions of a handler in one event', 'instructions'))
    .addOption(
      option('--max-memory <bytes>', 'memory that a handler may allocate in one event', 'memoryBytes')
    )
    .addOption(
      option(
        '--max-state <bytes>',
        'size of the state of an object with code, and of its `local`',
        'stateBytes'
      )
    )
    .addOption(option('--max-code <bytes>', 'size of the code of an object', 'codeBytes'))
}

export function limitsOf({
  maxInstructions: instructions = OBJECT_LIMITS.instructions,
  maxMemory: memoryBytes = OBJECT_LIMITS.memoryBytes,
  maxState: stateBytes = OBJECT_LIMITS.stateBytes,
  maxCode: codeBytes = OBJECT_LIMITS.codeBytes
}: LimitArguments): ObjectLimits {
  return { instructions, memoryBytes, stateBytes, codeBytes }
}
