// A project, which asks its organization (org.ts) who may use it.
import { type Connection, comet, indexes, query, Refusal, Room } from '@halley/aso'
import type Org from './org.ts'

const tasks = comet.rows.within<string>('task/')

async function requireMember(org: string): Promise<void> {
  if (!(await comet.object<Org>('org', org).isMember(comet.caller.user)))
    throw new Refusal('FORBIDDEN', 'only for members')
}

export default class Project extends Room<{ added: string }> {
  org = 'acme'
  count = 0
  notes: string[] = []

  static indexes = indexes({ byOrg: { key: ['org'] } })
  static senders = { note: ['project'] }

  static async inOrg(org: string) {
    await requireMember(org)
    return (await query(Project, 'byOrg', { where: { org } })).items.map(({ id }) => id)
  }

  static async mine(): Promise<string[]> {
    const orgs = await comet.queries<typeof Org>('org').of(comet.caller.user ?? '')
    const pages = await Promise.all(orgs.map((org) => query(Project, 'byOrg', { where: { org } })))
    return pages.flatMap(({ items }) => items.map(({ id }) => id))
  }

  static async tryQuery(name: string, method: string) {
    return comet.queries(name)[method]?.()
  }

  static async tryMany(id: string, method: string, times: number) {
    const org = comet.object('org', id)
    return Promise.all(Array.from({ length: times }, () => org[method]?.()))
  }

  /** Does not await its check, on purpose. */
  static async careless(org: string) {
    comet.object<Org>('org', org).check(comet.caller.user ?? '')
    return (await query(Project, 'byOrg', { where: { org } })).items.length
  }

  static async orNothing(org: string) {
    return requireMember(org).catch(() => 'nothing')
  }

  async onJoin(_connection: Connection) {
    await requireMember(this.org)
  }

  async onTimer() {
    await this.note('timer')
  }

  async onDelete() {
    return comet.object<Org>('org', this.org).isMember(comet.caller.user)
  }

  /** Has an effect of each kind on both sides of its read. */
  async add(title: string) {
    const number = ++this.count
    this.#effects(`${number} before ${title}`)
    await requireMember(this.org)
    this.#effects(`${number} past ${title}`)
    return tasks.count()
  }

  #effects(text: string): void {
    this.#cache().push(text)
    tasks.put(text, text)
    comet.setTimer(text, { after: '30d' })
    comet.send<Project>('project/log').note(text)
    this.room.broadcast('added', text)
  }

  #cache(): string[] {
    return comet.cached('tasks', () => tasks.list().map(({ value }) => value))
  }

  async note(text: string) {
    if (await comet.object<Org>('org', this.org).isMember('ann')) this.notes.push(text)
  }

  async list() {
    await requireMember(this.org)
    return tasks.list().map(({ value }) => value)
  }

  move(org: string) {
    this.org = org
  }

  remind() {
    comet.setTimer('reminder', { after: '1s' })
    comet.send<Project>(comet.getASOKey()).note('message')
  }

  owner() {
    return this.org
  }

  state() {
    return {
      count: this.count,
      notes: this.notes,
      rows: tasks.count(),
      cached: this.#cache().length
    }
  }

  /** Changes the instance, and then reads anything. */
  async read(name: string, id: string, method: string, ...args: unknown[]) {
    this.count++
    return comet.object(name, id)[method]?.(...args)
  }

  async peek(name: string, id: string, method: string, ...args: unknown[]) {
    return comet.object(name, id)[method]?.(...args)
  }

  async caught(name: string, id: string, method: string, ...args: unknown[]) {
    return this.read(name, id, method, ...args).catch(({ code, message }) => ({ code, message }))
  }

  /** Does not await its check. With `isMeant`, it says so with `void`. */
  careless(isMeant: boolean) {
    const org = comet.object<Org>('org', this.org)
    if (isMeant) void org.check(comet.caller.user ?? '')
    else org.check(comet.caller.user ?? '')
    return ++this.count
  }

  async first(user: string) {
    const org = comet.object<Org>('org', this.org)
    return Promise.race([org.isMember(user), org.check(user)])
  }

  /** Reads `times` different organizations, in turn or all at once. */
  async many(times: number, isSequential: boolean) {
    this.count++
    const read = (at: number) => comet.object<Org>('org', `o${at}`).isMember('ann')
    if (!isSequential)
      return (await Promise.all(Array.from({ length: times }, (_, at) => read(at)))).length
    for (let at = 0; at < times; at++) await read(at)
    return times
  }

  async queries(): Promise<string[]> {
    return comet.queries<typeof Org>('org').of('ann')
  }
}
