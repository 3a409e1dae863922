// The command line as a library: `run` executes one `halley` command.
export { CliError } from './errors.ts'
export { run } from './program.ts'
export type { Terminal } from './terminal.ts'
