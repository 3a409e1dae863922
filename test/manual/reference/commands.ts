// Lists the commands of `halley` with their arguments and flags, from commander's definitions.
import type { Command } from 'commander'
import { createProgram } from '../../../packages/tools/cli/src/program.ts'

/**
 * The commands by name. One with commands of its own, such as `lab`, is followed by these:
 * `lab run`.
 */
export function commandsOf(
  parent: Command,
  prefix = ''
): (readonly [name: string, command: Command])[] {
  return parent.commands.flatMap((command) => {
    const name = prefix + command.name()
    return [[name, command], ...commandsOf(command, `${name} `)]
  })
}

export function commandLines(): string[] {
  const program = createProgram({ out: () => {}, err: () => {}, colour: false }, [])
  return commandsOf(program).flatMap(([path, command]) => {
    const name = `command ${path}`
    const given = command.registeredArguments.map(
      (one, at) =>
        `${name}(${at + 1})${one.required ? '!' : '?'}: ${one.name()}${one.variadic ? '…' : ''}`
    )
    const flags = command.options
      .filter(({ hidden }) => !hidden)
      .flatMap((option) => {
        const flag = `${name} ${option.long ?? option.short}`
        const kind = /[<[].*/.exec(option.flags)?.[0] ?? 'no value'
        const choices = option.argChoices?.map((choice) => JSON.stringify(choice)).join(' | ')
        return [
          `${flag}${option.mandatory ? '!' : ''}: ${choices ?? kind}`,
          ...(option.short && option.long ? [`${flag} short: ${option.short}`] : []),
          ...(option.envVar === undefined ? [] : [`${flag} environment: ${option.envVar}`]),
          ...(option.defaultValue === undefined
            ? []
            : [`${flag} default: ${JSON.stringify(option.defaultValue)}`])
        ]
      })
    return [
      `${name}: command`,
      ...command.aliases().map((alias) => `${name} alias ${alias}: command`),
      ...given,
      ...flags
    ]
  })
}
