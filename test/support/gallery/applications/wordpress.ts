import { join } from 'node:path';
import { type Application, type Driver, numbersIn } from '../records.ts';
import type { Stack } from '../stack.ts';

const PASSWORD = 'a password for tests';

export const WORDPRESS: Application = {
  name: 'wordpress',
  images: ['mariadb', 'wordpress'],
  services: ['db', 'wordpress'],
  emptyFolders: ['uploads'],
  imported: 0,
  driver: (stack) => new WordpressSite(stack),
};

/** The administrator of a WordPress, who reaches it at the loopback address of m1. */
class WordpressSite implements Driver {
  readonly #stack: Stack;
  #nonce = '';

  constructor(stack: Stack) {
    this.#stack = stack;
  }

  /** Fills in the installer's form, and logs in. */
  async install(): Promise<void> {
    const user = {
      user_name: 'admin',
      admin_email: 'admin@example.com',
      weblog_title: 'Blog',
      pw_weak: 'on',
    };
    await this.#submit('/wp-admin/install.php?step=2', {
      ...user,
      admin_password: PASSWORD,
      admin_password2: PASSWORD,
    });
    await this.#submit('/wp-login.php', { log: 'admin', pwd: PASSWORD });
    this.#nonce = await this.#request('/wp-admin/admin-ajax.php?action=rest-nonce');
  }

  /** Publishes a post with the number in its title, and uploads a file with that title as name and content. */
  async write(number: number): Promise<void> {
    const title = `record-${number}`;
    await this.#api('posts', '-d', `title=${title}&status=publish`);
    const headers = ['Content-Type: text/plain', `Content-Disposition: attachment; filename=${title}.txt`];
    await this.#api('media', ...headers.flatMap((header) => ['-H', header]), '--data-binary', title);
  }

  /** Returns the titles of all posts but the installer's, and the contents of all uploads as Apache serves them. */
  async read(): Promise<Record<string, number[]>> {
    const all = '&exclude=1&per_page=100';
    const posts = await this.#api<{ title: { rendered: string } }[]>(`posts${all}`);
    const media = await this.#api<{ source_url: string }[]>(`media${all}`);
    const uploads = await Promise.all(media.map((each) => this.#request(new URL(each.source_url).pathname)));
    return {
      posts: posts.flatMap(({ title }) => numbersIn(title.rendered)),
      uploads: uploads.flatMap(numbersIn),
    };
  }

  async #api<T>(route: string, ...options: string[]): Promise<T> {
    return JSON.parse(
      await this.#request(`/?rest_route=/wp/v2/${route}`, '-H', `X-WP-Nonce: ${this.#nonce}`, ...options),
    );
  }

  #submit(path: string, form: Record<string, string>): Promise<string> {
    return this.#request(path, '-d', new URLSearchParams(form).toString());
  }

  #request(path: string, ...options: string[]): Promise<string> {
    const cookies = join(this.#stack.cluster.folder, 'cookies');
    const keepsCookies = path === '/wp-login.php' ? ['-c', cookies] : [];
    return this.#stack.request(8080, path, '-b', cookies, ...keepsCookies, ...options);
  }
}
