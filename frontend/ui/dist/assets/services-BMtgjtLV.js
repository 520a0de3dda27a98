import{D as r,E as t,k as g}from"./index-F5CnHzZN.js";const m=(e,a,s)=>r("api/clew/services",{...t(e),...a&&g(a)},s);export{m as g};
