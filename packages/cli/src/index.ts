// The command line as a library: `run` executes one `halley` command.

export type { Terminal } from '@halley/shell'
export { CliError } from '@halley/shell'
export { run } from './program.ts'
