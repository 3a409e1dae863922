// The class side of `halley dev` for an application (serve.ts): deploys the project's classes and
// workflows, and deploys each again when one of its files is saved.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import {
  CliError,
  indexNames,
  latestVersion,
  nameOfFile,
  printableLine,
  showWarnings
} from '@halley/cli-kit'
import type { Classes } from 'halley'
import { codeFilesOf, type Project, placesOf } from '../files.ts'
import { Saves, savedCode } from '../trial/saved-code.ts'
import type { DevEvents } from './reports.ts'

/** Resolves when each class has been deployed once, or its error has been reported. */
export async function keepDeployed(
  project: Project,
  classes: Classes,
  events: Pick<DevEvents, 'deployed' | 'removed' | 'failed'>
): Promise<{ stop(): Promise<void> }> {
  const end = new AbortController()
  const saves = new Saves(end.signal)
  const followed = new Set<string>()
  const fileByName = new Map<string, string>()
  const running: Promise<void>[] = []
  const onError = (error: unknown): void => events.failed(error)

  const deploy = async (file: string, code: string | CliError): Promise<void> => {
    if (code instanceof CliError) {
      if (existsSync(file)) throw code
      return events.removed(
        printableLine(`${file} is gone; what it has deployed keeps running`),
        file
      )
    }
    const name = nameOfFile(file)
    const holder = fileByName.get(name ?? '') ?? file
    // Two files must not give a class the same name. But if the earlier file is gone, it was moved
    // or got another extension, and this file takes its name over.
    if (name === undefined || (holder !== file && existsSync(holder))) {
      const why = name ? `${holder} has it already` : 'use ASCII letters, digits, - and _'
      throw new CliError('FILE_INVALID', `${file} cannot give a class its name: ${why}`, { file })
    }
    fileByName.set(name, file)
    const view = await classes.deploy(name, { code })
    const opened = view.newMethods?.length
      ? `; clients can now call ${view.newMethods.join(', ')}`
      : ''
    const report = (line: string): void => events.deployed(printableLine(line), file)
    const kind = view.isWorkflow ? 'the workflow ' : ''
    report(`deployed ${file} as ${kind}${name}, version ${latestVersion(view)}${opened}`)
    if (view.queries !== undefined && !view.isWorkflow) {
      const queries = view.queries.map((one) => one.name).join(', ') || 'none'
      report(`  indexes: ${indexNames(view) ?? 'none'}; query functions: ${queries}`)
    }
    for (const line of showWarnings(view.warnings)) events.deployed(line, file)
  }
  const follow = (file: string): Promise<void> => {
    const first = Promise.withResolvers<void>()
    const redeploy = async (): Promise<void> => {
      for await (const code of savedCode(file, end.signal)) {
        await deploy(file, code).catch((error) => events.failed(error, file))
        first.resolve()
      }
    }
    followed.add(file)
    running.push(redeploy().catch(onError).finally(first.resolve))
    return first.promise
  }
  const followNew = async (): Promise<void> => {
    // `watch` takes a file and watches its folder. With `ofAnyFile`, the file's name does not
    // matter.
    for (const { path, isFolder } of await placesOf(project))
      if (isFolder) saves.watch(join(path, 'any'))
    for (const file of await codeFilesOf(project)) if (!followed.has(file)) await follow(file)
  }
  const scan = async (): Promise<void> => {
    for (await saves.next(); !end.signal.aborted; await saves.next())
      await followNew().catch(onError)
  }

  saves.ofAnyFile = true
  saves.watch(join(project.folder, 'package.json'))
  await followNew()
  running.push(scan().catch(onError))
  return {
    stop: async () => {
      end.abort()
      saves.end()
      await Promise.all(running)
    }
  }
}
