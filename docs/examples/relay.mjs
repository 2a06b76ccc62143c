// Moves the rows of the table outbox to their tubes, which need a dedup-window: see ../applications/transactions.md.
// usage: DATABASE_URL=postgres://... node relay.mjs, or with mariadb://...
// It exits if the database fails, so run it under a supervisor.
import { setTimeout as sleep } from 'node:timers/promises'
import { put } from './jobs.mjs'

/** @type {(url: string) => Promise<(sql: string) => Promise<any[]>>} */
async function connect(url) {
    if (url.startsWith('mariadb:')) {
        const db = await (await import('mariadb')).createConnection(url)
        // At the default level, the relay's locks would block the application's inserts.
        await db.query('SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED')
        return sql => db.query(sql)
    }
    const db = new (await import('pg')).Client(url)
    await db.connect()
    return async sql => (await db.query(sql)).rows
}

const query = await connect(process.env.DATABASE_URL)
while (true) {
    await query('BEGIN')
    const rows = await query(`SELECT id, tube, CONCAT('{"id":"', uuid, '","data":', data, '}') AS body
                              FROM outbox ORDER BY id LIMIT 100 FOR UPDATE SKIP LOCKED`)
    const puts = await Promise.allSettled(rows.map(row => put(row.tube, row.body)))
    for (const [i, { id }] of rows.entries()) {
        // One row at a time: for a list of ids, MariaDB may scan the table and wait for other transactions' rows.
        if (puts[i].status === 'fulfilled') await query(`DELETE FROM outbox WHERE id = ${id}`)
        else console.error(`row ${id} stays in the outbox: ${puts[i].reason.message}`)
    }
    await query('COMMIT')
    if (puts.every(result => result.status === 'rejected')) await sleep(rows.length ? 1000 : 200)
}
