/** What each section of the page needs to offer changes. */
export interface Editor {
  canWrite: boolean;
  reload: () => Promise<void>;
}
