// The command line as a library: `run` executes one `halley` command.

export type { Terminal } from '@halley/cli-kit'
export { CliError } from '@halley/cli-kit'
export { run } from './program.ts'
