import type { ButtonHTMLAttributes } from 'preact';
import { Icon, type IconName } from './icon';

type Props = Omit<ButtonHTMLAttributes<HTMLButtonElement>, 'icon' | 'label' | 'title'> & {
  icon: IconName;
  /** The tooltip and accessible name. */
  label: string;
};

export function IconButton({ icon, label, ...rest }: Props) {
  return (
    <button type="button" class="icon-button" aria-label={label} title={label} {...rest}>
      <Icon name={icon} />
    </button>
  );
}
