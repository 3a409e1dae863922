// `usePaginatedQuery` is typed from its query function. The compiler checks this file: each
// `@ts-expect-error` fails the build if its line compiles.
import { indexes, query } from '@halley/aso'
import type { Client } from '../src/index.ts'
import { usePaginatedQuery } from '../src/react/index.ts'

class Issue {
  team = ''
  title = ''

  static indexes = indexes({ recent: { key: ['team'], with: ['title'] } })

  static async all(after?: string) {
    return query(Issue, 'recent', { after })
  }

  static async titles(team: string, prefix?: string, after?: string) {
    const { items, next } = await query(Issue, 'recent', {
      where: { team },
      filter: { title: { prefix } },
      after
    })
    return { items: items.map(({ id, fields }) => ({ id, title: fields.title })), next }
  }

  static async first(team: string) {
    return query(Issue, 'recent', { where: { team } })
  }
}

export function useIssues(client: Client, team: string | undefined) {
  const issues = client.queries<typeof Issue>('issue')
  usePaginatedQuery(issues.all).items[0]!.fields.title satisfies string
  usePaginatedQuery(issues.titles, 'red', undefined).items[0]!.title satisfies string
  usePaginatedQuery(team !== undefined && issues.titles, team ?? '', 'a').items[0]!
    .title satisfies string
  // @ts-expect-error the cursor would be taken for the prefix
  usePaginatedQuery(issues.titles, 'red')
  // @ts-expect-error an argument of another type
  usePaginatedQuery(issues.titles, 1, 'a')
  // @ts-expect-error a function without a cursor
  usePaginatedQuery(issues.first)
}
